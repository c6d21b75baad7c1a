// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.machine;

import io.varve.engine.file.AtomicFile;
import io.varve.engine.model.ExcludedDisk;
import io.varve.engine.model.VmDiskView;
import io.varve.engine.model.VmView;
import io.varve.engine.view.VmDirectory;
import io.varve.engine.vm.VmRollbacks;
import io.varve.ops.OperationContext;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.Optional;
import java.util.Set;
import java.util.TreeSet;

/// The disks of a VM that are in no pool, so that a restore would lack them. The home records the
/// devices that the administrator has left out on purpose, by the VM's id.
public final class UncoveredDisks {
  private UncoveredDisks() {}

  private static Optional<Path> file(OperationContext context, String vm) {
    return VmDirectory.of(context.varve())
        .id(vm)
        .map(id -> context.home().resolve("excluded").resolve(id.toString()));
  }

  private static Set<String> lines(Path file) throws IOException {
    return Files.exists(file) ? new TreeSet<>(Files.readAllLines(file)) : new TreeSet<>();
  }

  /// It includes the source, so that a later disk on the same device is not excluded too.
  private static String line(VmView vm, ExcludedDisk disk) {
    return disk.device() + " " + path(vm, disk).map(Path::toString).orElse(disk.source());
  }

  private static Optional<Path> path(VmView vm, ExcludedDisk disk) {
    return vm.disks().stream()
        .filter(each -> each.disk() == null && each.device().equals(disk.device()))
        .map(VmDiskView::file)
        .findFirst();
  }

  /// Records that these devices are left out on purpose.
  public static void exclude(OperationContext context, String vm, List<String> devices)
      throws IOException {
    Path file = devices.isEmpty() ? null : file(context, vm).orElse(null);
    if (file != null) {
      Set<String> all = lines(file);
      VmView view = VmRollbacks.of(context.varve()).inspect(vm);
      view.excluded().stream()
          .filter(disk -> devices.contains(disk.device()))
          .forEach(disk -> all.add(line(view, disk)));
      Files.createDirectories(context.home().resolve("excluded"));
      AtomicFile.of(file).write(String.join("\n", all) + "\n");
    }
  }

  /// The files, block devices and network disks that the guest writes, and that were not excluded.
  public static List<ExcludedDisk> all(OperationContext context, VmView vm) {
    return select(context, vm, false);
  }

  /// The devices that were excluded.
  public static List<String> excluded(OperationContext context, VmView vm) {
    return select(context, vm, true).stream().map(ExcludedDisk::device).toList();
  }

  /// The devices of [#all] that have a path on this host. A restore fails without them.
  public static List<String> notExcluded(OperationContext context, VmView vm) {
    return all(context, vm).stream()
        .filter(disk -> path(vm, disk).isPresent())
        .map(ExcludedDisk::device)
        .toList();
  }

  private static List<ExcludedDisk> select(OperationContext context, VmView vm, boolean excluded) {
    // Passthrough devices and shared folders are not disks.
    List<ExcludedDisk> disks =
        vm.excluded().stream()
            .filter(disk -> disk.writable() && disk.attached())
            .filter(disk ->
                path(vm, disk).isPresent() || disk.device().matches("(vd|sd|hd|xvd)[a-z]+|nvme.*"))
            .toList();
    if (disks.isEmpty()) {
      return disks;
    }
    try {
      Path file = file(context, vm.name()).orElse(null);
      Set<String> lines = file == null ? Set.of() : lines(file);
      return disks.stream().filter(disk -> lines.contains(line(vm, disk)) == excluded).toList();
    } catch (IOException e) {
      throw new UncheckedIOException(e);
    }
  }

  public static String problem(String device) {
    return "its replica lacks the disk " + device + ", which is in no pool";
  }

  public static String cure(String vm, String device) {
    return "Add it: varve vm protect %s --pool POOL. Or leave it out: varve vm protect %1$s --exclude %s"
        .formatted(vm, device);
  }
}
