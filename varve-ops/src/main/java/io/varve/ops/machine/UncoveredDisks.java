// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.machine;

import io.varve.engine.file.AtomicFile;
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

/// The disk files of a replicated VM that are in no pool, so that its restore would fail. The home
/// records the devices that the administrator has left out on purpose, by the VM's id.
public final class UncoveredDisks {
  private UncoveredDisks() {}

  private static Optional<Path> file(OperationContext context, String vm) {
    return VmDirectory.of(context.varve())
        .id(vm)
        .map(id -> context.home().resolve("excluded").resolve(id.toString()));
  }

  private static Set<String> excluded(Path file) throws IOException {
    return Files.exists(file) ? new TreeSet<>(Files.readAllLines(file)) : new TreeSet<>();
  }

  /// It includes the file, so that a later disk on the same device is not excluded too.
  private static String line(VmDiskView disk) {
    return disk.device() + " " + disk.file();
  }

  /// Records that these devices are left out on purpose.
  public static void exclude(OperationContext context, String vm, List<String> devices)
      throws IOException {
    Path file = devices.isEmpty() ? null : file(context, vm).orElse(null);
    if (file != null) {
      Set<String> all = excluded(file);
      VmRollbacks.of(context.varve()).inspect(vm).disks().stream()
          .filter(disk -> devices.contains(disk.device()))
          .forEach(disk -> all.add(line(disk)));
      Files.createDirectories(context.home().resolve("excluded"));
      AtomicFile.of(file).write(String.join("\n", all) + "\n");
    }
  }

  /// The devices that were not excluded. It is empty unless this home replicates the VM as a whole.
  public static List<String> of(OperationContext context, VmView vm) {
    List<String> devices = notExcluded(context, vm);
    return devices.isEmpty() || !VmDirectory.of(context.varve()).destinations(vm.name()).isEmpty()
        ? devices
        : List.of();
  }

  /// Like [#of], whether the VM is replicated or not.
  public static List<String> notExcluded(OperationContext context, VmView vm) {
    List<String> devices =
        vm.disks().stream()
            .filter(disk -> disk.disk() == null)
            .map(VmDiskView::device)
            .filter(device ->
                vm.excluded().stream()
                    .anyMatch(each -> each.writable() && each.device().equals(device)))
            .toList();
    if (devices.isEmpty()) {
      return List.of();
    }
    try {
      Path file = file(context, vm.name()).orElse(null);
      Set<String> excluded = file == null ? Set.of() : excluded(file);
      return vm.disks().stream()
          .filter(disk -> devices.contains(disk.device()) && !excluded.contains(line(disk)))
          .map(VmDiskView::device)
          .toList();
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
