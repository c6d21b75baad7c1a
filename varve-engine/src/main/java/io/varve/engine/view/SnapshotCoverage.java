// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.view;

import io.varve.engine.InvalidRequestException;
import io.varve.engine.ProblemCode;
import io.varve.engine.RefusedException;
import io.varve.engine.model.ExcludedDisk;
import io.varve.image.words.ShellWord;
import java.util.Collection;
import java.util.List;
import java.util.stream.Collectors;

/// The checks that a snapshot covers every writable disk. They also precede an adoption, so that a
/// refused request moves no disk.
public final class SnapshotCoverage {
  private SnapshotCoverage() {}

  /// @param outside the VM's devices that are in no pool
  /// @param except the devices that the request excludes
  public static void requireComplete(
      String vm, List<ExcludedDisk> outside, Collection<String> except) {
    List<ExcludedDisk> lacking =
        outside.stream()
            .filter(disk -> disk.isUncovered() && !except.contains(disk.device()))
            .toList();
    if (!lacking.isEmpty()) {
      boolean one = lacking.size() == 1;
      String options =
          lacking.stream()
              .map(disk -> "--exclude " + ShellWord.of(disk.device()))
              .collect(Collectors.joining(" "));
      throw new RefusedException(
          ProblemCode.DISK_UNCOVERED,
          "a snapshot of VM '%s' would lack %s, which %s in no pool"
              .formatted(
                  vm,
                  lacking.stream().map(ExcludedDisk::label).collect(Collectors.joining(", ")),
                  one ? "is" : "are"),
          "To leave %s out once, add %s. To do so always: varve vm protect %s %2$s"
              .formatted(one ? "it" : "them", options, vm));
    }
  }

  /// Refuses to exclude a device that none of the VMs has, which is probably a typing error.
  public static void requireDevices(Collection<String> except, List<String> devices) {
    for (String device : except) {
      if (!devices.contains(device)) {
        throw new InvalidRequestException(
            ProblemCode.INVALID_REQUEST,
            "there is no device '%s' to exclude".formatted(device),
            devices.isEmpty()
                ? "Start the VM, so that Varve can query its devices."
                : "Name one of: " + String.join(", ", devices.stream().distinct().toList()));
      }
    }
  }
}
