// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.machine;

import io.varve.engine.model.ExcludedDisk;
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
import java.util.function.Predicate;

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

  /// The files, block devices and network disks that the guest writes, and that were not excluded.
  public static List<ExcludedDisk> all(OperationContext context, VmView vm) {
    return select(context, vm, false);
  }

  /// The devices that have an excluded disk now.
  public static List<String> excluded(OperationContext context, VmView vm) {
    return select(context, vm, true).stream().map(ExcludedDisk::device).toList();
  }

  /// The devices of [#all] that have a path on this host. A restore fails without them.
  public static List<String> notExcluded(OperationContext context, VmView vm) {
    return withPaths(vm, all(context, vm).stream().map(ExcludedDisk::device).toList());
  }

  /// Those of the devices that have a path on this host.
  public static List<String> withPaths(VmView vm, List<String> devices) {
    return devices.stream().filter(device -> path(vm, device).isPresent()).toList();
  }

  private static List<ExcludedDisk> select(OperationContext context, VmView vm, boolean excluded) {
    // Passthrough devices and shared folders are not disks.
    List<ExcludedDisk> disks =
        vm.excluded().stream()
            .filter(disk -> disk.writable() && disk.attached())
            .filter(disk ->
                path(vm, disk.device()).isPresent()
                    || disk.device().matches("(vd|sd|hd|xvd)[a-z]+|nvme.*"))
            .toList();
    if (disks.isEmpty()) {
      return disks;
    }
    List<Mirrors.Exclusion> exclusions = read(context, vm.name());
    boolean mirrored = context.internals().mirrors().settings(vm.name()).isPresent();
    Predicate<ExcludedDisk> isExcluded =
        disk ->
            mirrored
                ? disk.source().equals(Mirrors.EXCLUDED)
                : exclusions.stream()
                    .anyMatch(each -> each.matches(disk.device(), source(vm, disk)));
    return disks.stream().filter(excluded ? isExcluded : isExcluded.negate()).toList();
  }

  public static String problem(String device) {
    return "its copies lack the disk " + device + ", which is in no pool";
  }

  /// @param command a `vm protect` of the VM, to which each fix adds its option
  public static String cure(String command, VmView vm, List<String> devices) {
    String pool = VmResults.pools(vm).stream().findFirst().orElse("POOL");
    return "Add it to the pool: %s --pool %s. Or leave it out: %1$s --exclude %s"
        .formatted(command, pool, String.join(" --exclude ", devices));
  }
}
