// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.admin.doctor;

import io.varve.engine.BusyException;
import io.varve.engine.Disks;
import io.varve.engine.file.Presence;
import io.varve.engine.internal.access.machine.VmConnector;
import io.varve.engine.internal.store.pool.Context;
import io.varve.engine.internal.store.pool.PoolDirectory;
import io.varve.engine.internal.store.pool.Problems;
import io.varve.engine.internal.store.pool.Waits;
import io.varve.engine.internal.store.tree.Resolver;
import io.varve.engine.model.DiskView;
import io.varve.engine.model.VmView;
import io.varve.engine.view.Inspection;
import io.varve.engine.view.Inspection.DiskFault;
import io.varve.engine.view.Inspection.VmFault;
import java.nio.file.Path;
import java.time.Duration;
import java.util.HashSet;
import java.util.List;
import java.util.Set;
import java.util.stream.Collectors;

/// Implements [Inspection]. Without locks it can see half of an operation, so a fault counts only
/// if a second reading confirms it.
public record InspectionImpl(Context context, VmConnector connector, Disks listings)
    implements Inspection {
  private static final Duration CONFIRMATION = Duration.ofMillis(200);

  @Override
  public List<VmFault> vms(List<VmView> vms) {
    List<VmFault> faults =
        Problems.reading(() -> new VmInspector(context, connector, false).inspect(vms));
    Set<String> suspects =
        faults.stream()
            .filter(InspectionImpl::mayBeTransient)
            .map(VmFault::vm)
            .collect(Collectors.toSet());
    if (suspects.isEmpty()) {
      return faults;
    }
    Waits.pause(context.config(), CONFIRMATION);
    List<VmView> again = vms.stream().filter(vm -> suspects.contains(vm.name())).toList();
    List<VmFault> confirmed =
        Problems.reading(() -> new VmInspector(context, connector, true).inspect(again));
    return faults.stream()
        .filter(each -> !mayBeTransient(each) || confirmed.contains(each))
        .toList();
  }

  private static boolean mayBeTransient(VmFault fault) {
    return switch (fault.kind()) {
      case FOREIGN_SNAPSHOT,
          DISPLACED,
          CHAIN_CHANGED,
          OUTDATED_DEFINITION,
          WRONG_DEFINITION,
          NOT_ATTACHED,
          DEFINITIONS_DIFFER,
          FIRMWARE_LOST ->
          true;
      default -> false;
    };
  }

  @Override
  public Presence presence(String pool) {
    return Problems.guard(() -> {
      PoolDirectory poolDir = new Resolver(context).pool(pool);
      Path root = poolDir.root();
      try {
        context.rows().requireResponding(poolDir);
      } catch (BusyException _) {
        // The pool's view reports it.
        return Presence.of(root, Presence.State.PRESENT);
      }
      if (!poolDir.isAbsent()) {
        return Presence.of(root, Presence.State.PRESENT);
      }
      return poolDir
          .otherPool()
          .map(file ->
              context
                  .read(tx -> tx.pool(file.id()))
                  .map(other -> new Presence(root, Presence.State.OTHER, other.name()))
                  .orElseGet(() -> Presence.of(root, Presence.State.UNKNOWN)))
          .orElseGet(() -> Presence.vacant(root));
    });
  }

  @Override
  public List<DiskFault> disks(String pool, List<DiskView> disks) {
    List<DiskFault> faults = inspect(pool, disks);
    if (faults.isEmpty()) {
      return faults;
    }
    Waits.pause(context.config(), CONFIRMATION);
    return inspect(pool, listings.list(pool)).stream()
        .filter(new HashSet<>(faults)::contains)
        .toList();
  }

  private List<DiskFault> inspect(String pool, List<DiskView> disks) {
    return Problems.reading(
        () -> new DiskInspector(context, new Resolver(context).pool(pool)).inspect(disks));
  }
}
