// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.machine;

import io.varve.engine.model.ExcludedDisk;
import io.varve.engine.model.ExcludedDisk.Kind;
import io.varve.engine.model.VmDiskView;
import io.varve.engine.model.VmView;
import io.varve.engine.view.Mirrors;
import io.varve.engine.view.StoredExclusions;
import io.varve.ops.OperationContext;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.Set;

/// The disks of a VM that are in no pool, so that a restore would lack them. The home records those
/// that the administrator has left out on purpose, by the VM's id. A VM with mirrors has them in
/// its [Mirrors.Settings] instead.
public final class UncoveredDisks {
  private UncoveredDisks() {}

  private static Optional<StoredExclusions> stored(OperationContext context, String vm) {
    return context
        .internals()
        .vmDirectory()
        .id(vm)
        .map(id -> new StoredExclusions(context.home(), id));
  }

  private static List<Mirrors.Exclusion> read(OperationContext context, String vm) {
    StoredExclusions stored = stored(context, vm).orElse(null);
    try {
      return stored == null ? List.of() : stored.read();
    } catch (IOException e) {
      throw new UncheckedIOException(e);
    }
  }

  private static String source(VmView vm, ExcludedDisk disk) {
    return path(vm, disk.device()).map(Path::toString).orElse(disk.source());
  }

  private static Optional<Path> path(VmView vm, String device) {
    return vm.disks().stream()
        .filter(each -> each.disk() == null && each.device().equals(device))
        .map(VmDiskView::file)
        .findFirst();
  }

  /// The exclusions of a VM, including those of disks that it does not have now.
  public static List<Mirrors.Exclusion> exclusions(OperationContext context, String vm) {
    return context
        .internals()
        .mirrors()
        .settings(vm)
        .map(Mirrors.Settings::exclude)
        .orElseGet(() -> read(context, vm));
  }

  /// Records that the disks on these devices are left out on purpose.
  ///
  /// @param replace end the earlier exclusions
  public static void exclude(
      OperationContext context, String vm, List<String> devices, boolean replace)
      throws IOException {
    StoredExclusions stored =
        devices.isEmpty() && !replace ? null : stored(context, vm).orElse(null);
    if (stored == null) {
      return;
    }
    List<Mirrors.Exclusion> all = new ArrayList<>(replace ? List.of() : stored.read());
    VmView view = context.internals().rollbacks().inspect(vm);
    view.excluded().stream()
        .filter(disk -> devices.contains(disk.device()))
        .forEach(disk -> all.add(new Mirrors.Exclusion(disk.device(), source(view, disk))));
    stored.write(all);
  }

  /// The files, block devices and network disks that the guest writes, and that are neither
  /// excluded nor marked with `snapshot='no'`.
  public static List<ExcludedDisk> all(VmView vm) {
    return vm.excluded().stream().filter(ExcludedDisk::isUncovered).toList();
  }

  /// The devices that have an excluded disk now.
  public static List<String> excluded(VmView vm) {
    return devices(vm, Set.of(Kind.EXCLUDED));
  }

  /// The devices that have a path on this host, and without which a restore fails. A mark keeps a
  /// disk out of snapshots, and is no decision to do without its backup.
  public static List<String> notExcluded(VmView vm) {
    return withPaths(vm, devices(vm, Set.of(Kind.DRIVE, Kind.MARKED)));
  }

  private static List<String> devices(VmView vm, Set<Kind> kinds) {
    return vm.excluded().stream()
        .filter(disk -> disk.writable() && disk.attached() && kinds.contains(disk.kind()))
        .map(ExcludedDisk::device)
        .toList();
  }

  /// Those of the devices that have a path on this host.
  public static List<String> withPaths(VmView vm, List<String> devices) {
    return devices.stream().filter(device -> path(vm, device).isPresent()).toList();
  }

  public static String problem(String device) {
    return "its copies lack the disk " + device + ", which is in no pool";
  }

  /// @param command a `vm protect` of the VM, to which each fix adds its option
  public static String cure(String command, VmView vm, List<String> devices) {
    String pool = VmResults.pools(vm).stream().findFirst().orElse("POOL");
    boolean marked = devices(vm, Set.of(Kind.MARKED)).stream().anyMatch(devices::contains);
    return "%s it to the pool: %s --pool %s. Or leave it out: %2$s --exclude %s"
        .formatted(
            marked ? "Remove snapshot='no' with virsh edit, and add" : "Add",
            command,
            pool,
            String.join(" --exclude ", devices));
  }
}
