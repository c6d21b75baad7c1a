// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.model;

import java.nio.file.Path;
import java.util.List;

/// The result of rescanning a pool's files.
///
/// @param disks the number of disks recorded
/// @param snapshots the number of their storage and compute snapshots
/// @param layers files of the pool that belong to a tree
/// @param findings the inconsistencies, and how they were handled
public record RescanReport(
    String pool, int disks, int snapshots, int layers, List<Finding> findings) {

  /// One inconsistency.
  ///
  /// @param file the affected file
  /// @param problem what is wrong with it
  /// @param cure what was done, or what the user can do
  public record Finding(Path file, String problem, String cure) {}
}
