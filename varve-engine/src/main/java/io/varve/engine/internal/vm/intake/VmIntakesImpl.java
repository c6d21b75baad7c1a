// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.vm.intake;

import io.varve.engine.DamagedException;
import io.varve.engine.DiskAddress;
import io.varve.engine.catalog.DiskRow;
import io.varve.engine.internal.access.attach.OwnerRows;
import io.varve.engine.internal.access.guard.StartRecords;
import io.varve.engine.internal.access.job.OperationRunner;
import io.varve.engine.internal.access.machine.RegisteredVm;
import io.varve.engine.internal.access.machine.VmConnector;
import io.varve.engine.internal.access.machine.VmDisks;
import io.varve.engine.internal.access.machine.VmSession;
import io.varve.engine.internal.disk.merge.Reaper;
import io.varve.engine.internal.store.journal.Journal;
import io.varve.engine.internal.store.pool.Context;
import io.varve.engine.internal.store.pool.Problems;
import io.varve.engine.internal.store.row.FieldReader;
import io.varve.engine.internal.store.row.RowType;
import io.varve.engine.internal.store.tree.ResolvedDisk;
import io.varve.engine.internal.vm.relocate.RelocationsImpl;
import io.varve.engine.view.VmIntakes;
import io.varve.engine.vm.VmDescription;
import io.varve.engine.vm.VmException;
import java.io.IOException;
import java.util.List;
import java.util.UUID;
import org.jspecify.annotations.Nullable;

/// Implements [VmIntakes].
public record VmIntakesImpl(
    Context context,
    Journal journal,
    OperationRunner operations,
    VmConnector connector,
    VmDisks disks,
    Reaper reaper)
    implements VmIntakes {
  static final Result NOTHING = new Result(List.of(), List.of(), List.of(), List.of());

  /// The disks whose VM has automatic intake.
  private static final RowType<UUID> AUTOMATIC =
      RowType.<UUID>of(
              "automatic-intake", disk -> disk, (disk, out) -> out.id(disk), FieldReader::id)
          .ownedBy(disk -> disk);

  @Override
  public Result takeIn(String vm, Mode mode) {
    return Problems.guard(() -> {
      connector.catalog().requireListed(vm);
      RegisteredVm entry = connector.catalog().require(vm);
      if (mode == Mode.AUTOMATIC && !disks.hasIntents(vm)) {
        VmDescription seen = observe(entry);
        if (seen == null || IntakeSurvey.drifts(context, entry, seen).isEmpty()) {
          return NOTHING;
        }
      }
      entry.requireOwned("take in the changes of other tools");
      connector.catalog().requireComplete(vm);
      RelocationsImpl.requireFinished(disks, vm, mode == Mode.DRY_RUN);
      if (mode == Mode.DRY_RUN) {
        return run(vm, mode);
      }
      try (VmSession session = connector.hypervisor(vm)) {
        disks.recordDisks(disks.read(session));
      }
      return operations.onDisks(
          addresses(connector.catalog().require(vm)),
          found -> {
            Result result = run(vm, mode);
            for (ResolvedDisk disk : result.changes().isEmpty() ? List.<ResolvedDisk>of() : found) {
              if (disk.poolDir().virtual()) {
                reaper.collect(disk.poolDir(), disk.disk().family(), false);
              }
            }
            new StartRecords(context, connector).publish(vm);
            return result;
          });
    });
  }

  private Result run(String vm, Mode mode) throws IOException {
    try (VmSession session = connector.hypervisor(vm);
        VmIntake intake = new VmIntake(context, journal, connector, session)) {
      return intake.run(mode);
    }
  }

  private List<DiskAddress> addresses(RegisteredVm vm) {
    return disks.recordedDisks(vm).stream()
        .map(disk -> DiskAddress.parseDisk(disk.address()))
        .toList();
  }

  /// Null unless it is a reachable libvirt VM of this host. The checks report the others.
  private @Nullable VmDescription observe(RegisteredVm vm) throws IOException {
    OwnerRows owners = new OwnerRows(context, connector.writers().rows());
    if (!vm.hasDefinition()
        || vm.isMirrored()
        || connector.catalog().unavailable(vm.name()) != null
        || disks.recordedDisks(vm).stream().anyMatch(disk -> owners.otherHost(disk).isPresent())) {
      return null;
    }
    try {
      return connector.view().of(vm).description();
    } catch (VmException _) {
      return null;
    }
  }

  @Override
  public List<String> correctDefinition(String vm) {
    return Problems.reading(() -> {
      RegisteredVm entry = connector.catalog().find(vm).orElse(null);
      VmDescription seen = entry == null ? null : observe(entry);
      if (entry == null || seen == null) {
        return List.of();
      }
      DefinitionUpkeep upkeep = new DefinitionUpkeep(context, connector, entry);
      upkeep.rememberDiversions(seen);
      new StartRecords(context, connector).publish(vm);
      return upkeep.outdated(seen).isEmpty()
          ? List.of()
          : operations.onDisks(addresses(entry), _ -> upkeep.correct());
    });
  }

  /// See [DefinitionUpkeep#rememberDiversions].
  public void rememberDiversions() throws IOException {
    for (RegisteredVm vm : connector.catalog().all()) {
      VmDescription seen = vm.isDamaged() ? null : observe(vm);
      if (seen != null) {
        try {
          new DefinitionUpkeep(context, connector, vm).rememberDiversions(seen);
        } catch (IOException | DamagedException e) {
          context.warn(
              "the files of VM '%s' were not compared with its disks".formatted(vm.name()), e);
        }
      }
    }
  }

  @Override
  public boolean isAutomatic(String vm) {
    return Problems.reading(() ->
        connector.catalog().find(vm).stream()
            .flatMap(entry -> disks.recordedDisks(entry).stream())
            .map(ResolvedDisk::disk)
            .anyMatch(disk ->
                context.read(tx -> AUTOMATIC.in(tx, disk.pool()).get(disk.id())).isPresent()));
  }

  @Override
  public void setAutomatic(String vm, boolean on) {
    for (ResolvedDisk found :
        Problems.guard(() -> disks.recordedDisks(connector.catalog().require(vm)))) {
      DiskRow disk = found.disk();
      context.write(tx -> {
        if (on) {
          AUTOMATIC.in(tx, disk.pool()).put(disk.id());
        } else {
          AUTOMATIC.in(tx, disk.pool()).delete(disk.id());
        }
      });
    }
  }
}
