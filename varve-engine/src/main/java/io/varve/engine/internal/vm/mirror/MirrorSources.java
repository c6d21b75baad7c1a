// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.vm.mirror;

import io.varve.engine.ProblemCode;
import io.varve.engine.RefusedException;
import io.varve.engine.catalog.CatalogTx;
import io.varve.engine.catalog.PoolRow;
import io.varve.engine.internal.access.machine.RegisteredVm;
import io.varve.engine.internal.access.machine.ServedFiles;
import io.varve.engine.internal.access.machine.VmConnector;
import io.varve.engine.internal.access.machine.VmMembership;
import io.varve.engine.internal.access.machine.VmSession;
import io.varve.engine.internal.store.lifecycle.MirrorRow;
import io.varve.engine.internal.store.pool.Context;
import io.varve.engine.internal.store.pool.PoolDirectory;
import io.varve.engine.internal.store.tree.DiskChanges;
import io.varve.engine.internal.store.tree.ResolvedDisk;
import io.varve.engine.internal.store.tree.Resolver;
import io.varve.engine.view.Mirrors;
import io.varve.engine.vm.RunningVm;
import io.varve.engine.vm.ServedDisk;
import io.varve.engine.vm.VmBackup;
import io.varve.engine.vm.VmDescription;
import io.varve.engine.vm.VmDisk;
import io.varve.engine.vm.VmException;
import io.varve.engine.vm.VmGoneException;
import io.varve.engine.vm.VmState;
import io.varve.image.words.ShellWord;
import java.io.IOException;
import java.util.ArrayList;
import java.util.Collection;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Set;
import java.util.function.Predicate;
import org.jspecify.annotations.Nullable;

/// Decides which disks of a VM are mirrored, and whether they need a pull. It writes nothing.
public record MirrorSources(Context context, VmConnector connector) {
  /// @param required the writable disks that must not be left out if they cannot be mirrored
  List<VmBackup.Source> select(
      VmSession session, Mirrors.Settings settings, Predicate<String> required) throws IOException {
    if (usesPools(session.vm())) {
      throw new RefusedException(
          ProblemCode.VM_REFUSED,
          "VM '%s' has a disk in a pool, so its disks cannot be mirrored".formatted(session.name()),
          "Omit --leave-disks. If the VM has mirrors, detach that disk, or repeat an interrupted"
              + " varve vm adopt.");
    }
    List<VmBackup.Source> selected = new ArrayList<>();
    List<VmBackup.Source> sources = session.vm().backup().sources();
    for (VmBackup.Source source : sources) {
      if (settings.excludes(source)) {
        continue;
      }
      String obstacle = settings.obstacle(source);
      if (obstacle == null) {
        selected.add(source);
      } else if (source.kind() == VmBackup.Kind.DISK && required.test(source.device())) {
        String command = "varve vm protect " + session.name();
        String exclude = "Leave it out: %s --exclude %s".formatted(command, source.device());
        throw new RefusedException(
            ProblemCode.VM_REFUSED,
            "disk %s of VM '%s' %s".formatted(source.device(), session.name(), obstacle),
            source.obstacle() == null
                ? "Accept that: %s --plain-mirror. %s".formatted(command, exclude)
                : exclude);
      }
    }
    if (sources.stream().noneMatch(source -> source.kind() == VmBackup.Kind.DISK)
        && !hadDisks(session.name())) {
      selected.addFirst(Placeholder.SOURCE);
    } else if (selected.stream().noneMatch(source -> source.kind() == VmBackup.Kind.DISK)) {
      throw new RefusedException(
          ProblemCode.VM_REFUSED,
          "VM '%s' has no disk to mirror".formatted(session.name()),
          "Attach a writable disk, or exclude fewer.");
    }
    return selected;
  }

  /// The sources that can be read, and are not excluded.
  List<VmBackup.Source> backedUp(VmSession session, Mirrors.Settings settings) throws IOException {
    return session.vm().backup().sources().stream()
        .filter(each -> !settings.excludes(each) && settings.obstacle(each) == null)
        .toList();
  }

  /// The snapshots of a VM that has lost its last disk must not displace those that have its data.
  private boolean hadDisks(String vm) throws IOException {
    Map<String, ResolvedDisk> mirrors =
        connector.catalog().find(vm).map(new VmMembership(context)::mirrors).orElse(Map.of());
    return !mirrors.isEmpty() && !mirrors.containsKey(VmBackup.NO_DISK);
  }

  /// Describes the drives of these kinds that cannot be mirrored, and were not excluded.
  static List<String> unsaved(
      VmSession session, Mirrors.Settings settings, Set<VmBackup.Kind> kinds) throws IOException {
    return session.vm().backup().sources().stream()
        .filter(each -> kinds.contains(each.kind()) && !settings.excludes(each))
        .filter(each -> settings.obstacle(each) != null)
        .map(each ->
            "%s (%s %s)".formatted(each.device(), each.description(), settings.obstacle(each)))
        .toList();
  }

  /// Includes a layer beneath another tool's overlay, and a disk from Varve's server.
  boolean usesPools(RunningVm vm) throws IOException {
    VmDescription description = vm.describe();
    List<PoolDirectory> pools =
        context.read(CatalogTx::pools).stream()
            .map(PoolDirectory::new)
            .filter(PoolDirectory::virtual)
            .toList();
    ServedFiles served = new ServedFiles(context, new Resolver(context), connector);
    for (ServedDisk export : description.served()) {
      if (served.find(export) != null) {
        return true;
      }
    }
    return description.disks().stream()
        .filter(VmDisk::writable)
        .flatMap(disk -> description.chain(disk).stream())
        .anyMatch(file ->
            pools.stream()
                .anyMatch(pool ->
                    file.startsWith(pool.folder())
                        || file.startsWith(pool.root().resolve(PoolDirectory.RESTORING))));
  }

  /// The token of the pull whose contents all these mirrors still have, or null.
  @Nullable String token(Collection<ResolvedDisk> mirrors) throws IOException {
    Set<String> tokens = new HashSet<>();
    for (ResolvedDisk mirror : mirrors) {
      MirrorRow row = MirrorRow.of(context, mirror.disk()).orElseThrow();
      String token = row.token();
      if (token == null
          || !mirror.disk().activeLayer().equals(row.layer())
          || !DiskChanges.isUnchanged(context, mirror)) {
        return null;
      }
      tokens.add(token);
    }
    return tokens.size() == 1 ? tokens.iterator().next() : null;
  }

  /// False if the VM's disks are as they were at the last pull, or if its domain is gone.
  public boolean needsPull(RegisteredVm vm) throws IOException {
    // Only the images of a stopped VM can prove that they are unchanged.
    if (connector
        .view()
        .survey(vm)
        .filter(seen -> seen.description().state() != VmState.OFF)
        .isPresent()) {
      return true;
    }
    Map<String, ResolvedDisk> mirrors = new VmMembership(context).mirrors(vm);
    try (VmSession session = connector.hypervisor(vm)) {
      String token = token(mirrors.values());
      if (token == null) {
        return true;
      }
      List<String> devices =
          Placeholder.others(
              select(session, Objects.requireNonNull(vm.mirrors()), mirrors::containsKey).stream()
                  .map(VmBackup.Source::device)
                  .toList());
      return devices.isEmpty()
          ? !token.equals(Placeholder.TOKEN)
          : !session.vm().backup().isUnchanged(devices, token);
    } catch (VmGoneException _) {
      return false;
    }
  }

  /// Refuses `vm add` for a domain that has mirrors, because it would not update them.
  public void requireNoMirrors(RegisteredVm vm) throws IOException {
    for (PoolRow pool : vm.hasDefinition() ? context.respondingPools() : List.<PoolRow>of()) {
      List<String> domains =
          context.read(tx ->
              MirrorRow.ROWS.in(tx, pool.id()).list().stream()
                  .filter(row -> tx.disk(row.disk()).isPresent())
                  .map(MirrorRow::domain)
                  .toList());
      if (!domains.isEmpty() && keepsDisks(vm, domains)) {
        throw new RefusedException(
            ProblemCode.VM_REFUSED,
            "this domain keeps its own disks, and has mirrors in pool '%s'".formatted(pool.name()),
            "Continue them, adding any earlier --exclude or --bitmaps: varve vm protect %s --leave-disks --pool %s"
                .formatted(
                    ShellWord.of(vm.guestAddress().substring(vm.guestAddress().indexOf(':') + 1)),
                    pool.name()));
      }
    }
  }

  private boolean keepsDisks(RegisteredVm vm, List<String> domains) throws IOException {
    try (VmSession session = VmConnector.hypervisor(vm.name(), vm.guestAddress())) {
      return domains.contains(Objects.requireNonNull(session.vm().identity()).id())
          && !usesPools(session.vm());
    } catch (VmGoneException _) {
      return false;
    }
  }

  /// @param unknown receives the devices that the result does not include
  static long estimateData(VmSession session, List<String> devices, List<String> unknown)
      throws IOException {
    long bytes = 0;
    for (String device : devices) {
      try {
        bytes += session.vm().backup().estimateData(device);
      } catch (VmException _) {
        // The plan says so, and the pull estimates it through QEMU.
        unknown.add(device);
      }
    }
    return bytes;
  }
}
