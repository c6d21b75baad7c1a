// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.model;

import java.util.List;
import java.util.UUID;
import org.jspecify.annotations.Nullable;

/// The jobs that compact a pool, queued or only planned.
///
/// @param steps one for each job
/// @param deep disks that stay deeper than the pool's soft depth
public record CompactionPlan(
    String pool, CompactionPolicy policy, List<Step> steps, List<DeepDisk> deep) {

  /// One job.
  ///
  /// @param kind `merge` (merges retired layers into their only reader) or `reclaim` (punches
  ///   unreferenced data out of the remaining layers)
  /// @param subject the user-visible name of the job's target
  /// @param movedBytes that it copies
  /// @param freedBytes returned to the file system
  /// @param job its ID; null in a dry run
  public record Step(
      String kind, String subject, long movedBytes, long freedBytes, @Nullable UUID job) {}

  /// A disk whose chain still exceeds the soft depth.
  ///
  /// @param snapshots backing layers that are snapshots, and must be deleted to shorten the chain
  /// @param shared retired backing layers with several readers
  public record DeepDisk(String disk, int depth, int snapshots, int shared) {}

  public long movedBytes() {
    return steps.stream().mapToLong(Step::movedBytes).sum();
  }

  public long freedBytes() {
    return steps.stream().mapToLong(Step::freedBytes).sum();
  }
}
