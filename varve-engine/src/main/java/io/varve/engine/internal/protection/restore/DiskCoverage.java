// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.protection.restore;

import io.varve.engine.InvalidRequestException;
import io.varve.engine.ProblemCode;
import io.varve.image.words.ShellWord;
import java.util.List;
import java.util.stream.Collectors;

/// Compares the disks of a snapshot with those that its VM had, by device.
///
/// @param present the disks that the snapshot has here
/// @param expected the disks that the VM needs; empty strings for those of unknown devices
record DiskCoverage(List<String> present, List<String> expected) {
  /// The disks that are absent although the user did not exclude them.
  List<String> lacking(List<String> excluded) {
    return expected.stream()
        .filter(device -> device.isEmpty() || !present.contains(device))
        .map(device -> device.isEmpty() ? "unknown" : device)
        .filter(device -> !excluded.contains(device))
        .distinct()
        .toList();
  }

  /// The options that accept the absence of these disks.
  static String options(List<String> lacking) {
    return lacking.stream()
        .map(device -> "--exclude " + ShellWord.of(device))
        .collect(Collectors.joining(" "));
  }

  static InvalidRequestException allExcluded() {
    return new InvalidRequestException(
        ProblemCode.INVALID_REQUEST,
        "all disks of the snapshot are excluded",
        "Exclude fewer disks.");
  }
}
