// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.disk;

import io.varve.api.ApiException;
import io.varve.api.Problem;
import io.varve.api.disk.Deletion;
import io.varve.api.disk.DeletionAction;
import io.varve.api.disk.DeletionOutcome;
import io.varve.api.disk.DeletionPreview;
import io.varve.api.disk.DeletionReport;
import io.varve.api.disk.DeletionStep;
import io.varve.api.disk.MergeDirection;
import io.varve.api.disk.OpenDeletedFiles;
import io.varve.api.job.Job;
import io.varve.api.job.JobState;
import io.varve.engine.DiskAddress;
import io.varve.engine.VarveException;
import io.varve.engine.model.DeleteOutcome;
import io.varve.engine.model.DeletePreview;
import io.varve.ops.Enums;
import io.varve.ops.Fields;
import io.varve.ops.Glob;
import io.varve.ops.OperationContext;
import io.varve.ops.Problems;
import io.varve.ops.job.FreedSpace;
import io.varve.ops.job.QueuedJobs;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.Collection;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.UUID;
import java.util.function.Function;
import org.jspecify.annotations.Nullable;

/// What the deletes of disks, snapshots and VMs share.
public final class Deletions {
  /// A delete whose jobs have not run yet.
  ///
  /// @param names see [Deletion#names()]
  public record Deleted(List<String> names, DeleteOutcome outcome) {}

  private Deletions() {}

  /// Parses a request's `grace`. Null stands for the pool's setting.
  public static @Nullable Duration grace(@Nullable String text) {
    return Fields.duration("grace", text);
  }

  /// A delete takes exact names only, so that the caller has seen what it deletes.
  public static void refusePatterns(@Nullable String... names) {
    if (Arrays.stream(names).filter(Objects::nonNull).anyMatch(Glob::isOne)) {
      throw patternRefused();
    }
  }

  public static ApiException patternRefused() {
    return ApiException.usage("patterns are not accepted here", "give the exact name");
  }

  /// Runs deletes in order, and then their jobs: a job may remove a layer that a later delete
  /// names. If the first delete fails, this throws. If a later one fails, the report says so.
  ///
  /// @param disks see [#finish]
  public static <T> DeletionReport run(
      OperationContext context,
      List<T> parts,
      Function<T, Deleted> delete,
      boolean background,
      Collection<DiskAddress> disks) {
    List<Deleted> deleted = new ArrayList<>();
    Problem failure = null;
    try {
      parts.forEach(part -> deleted.add(delete.apply(part)));
    } catch (VarveException e) {
      if (deleted.isEmpty()) {
        throw e;
      }
      failure = Problems.of(e);
    }
    return report(context, deleted, background, disks, failure);
  }

  /// Runs the jobs of these deletes, unless they are left for the background.
  ///
  /// @param disks remaining disks whose VMs may still have merged layers open
  public static DeletionReport finish(
      OperationContext context,
      List<Deleted> deleted,
      boolean background,
      Collection<DiskAddress> disks) {
    return report(context, deleted, background, disks, null);
  }

  private static DeletionReport report(
      OperationContext context,
      List<Deleted> deleted,
      boolean background,
      Collection<DiskAddress> disks,
      @Nullable Problem failure) {
    List<UUID> queued = deleted.stream().flatMap(each -> each.outcome().jobs().stream()).toList();
    List<Job> jobs = QueuedJobs.run(context.varve(), queued, background);
    List<Deletion> deletions =
        deleted.stream()
            .map(each -> deletion(each.names(), QueuedJobs.merged(each.outcome(), jobs), jobs))
            .toList();
    // Deletes on related disks may share a job, which must count once.
    DeleteOutcome total =
        deleted.stream()
            .map(Deleted::outcome)
            .reduce(DeleteOutcome::plus)
            .map(all -> QueuedJobs.merged(all, jobs))
            .orElse(null);
    return new DeletionReport(
        deletions,
        total == null ? 0 : total.freedBytes(),
        total == null ? 0 : total.movedBytes(),
        jobs,
        openFiles(context, jobs, disks),
        failure,
        held(queued, jobs));
  }

  private static @Nullable Long held(List<UUID> own, List<Job> jobs) {
    return FreedSpace.of(
            jobs.stream().filter(job -> job.state() == JobState.DONE && own.contains(job.id())))
        .held();
  }

  private static List<OpenDeletedFiles> openFiles(
      OperationContext context, List<Job> jobs, Collection<DiskAddress> disks) {
    List<String> pools =
        jobs.stream()
            .filter(job -> !Objects.equals(job.heldBytes(), 0L))
            .map(Job::pool)
            .distinct()
            .toList();
    List<OpenDeletedFiles> open = new ArrayList<>();
    for (String pool : pools) {
      Map<String, Integer> byDisk = context.varve().space().heldOpen(pool).filesByDisk();
      for (DiskAddress disk : disks) {
        Integer files = byDisk.get(disk.disk());
        if (files != null && (disk.pool() == null || pool.equals(disk.pool()))) {
          open.add(new OpenDeletedFiles(disk.toString(), files));
        }
      }
    }
    return open;
  }

  private static Deletion deletion(List<String> names, DeleteOutcome outcome, List<Job> jobs) {
    return new Deletion(
        String.join(", ", names),
        Enums.convert(outcome.how(), DeletionOutcome.class),
        outcome.freedBytes(),
        outcome.movedBytes(),
        outcome.freedInFileBytes(),
        outcome.punchedBytes(),
        outcome.storeCanPunch(),
        outcome.collected(),
        outcome.jobs(),
        outcome.notes(),
        outcome.until(),
        names,
        held(outcome.jobs(), jobs));
  }

  public static DeletionPreview preview(DeletePreview preview) {
    return new DeletionPreview(
        preview.snapshots(),
        preview.freedBytes(),
        preview.movedBytes(),
        preview.freedInFileBytes(),
        preview.punchedBytes(),
        preview.steps().stream().map(Deletions::step).toList(),
        preview.dependents(),
        preview.notes(),
        preview.freedLaterBytes());
  }

  private static DeletionStep step(DeletePreview.Step step) {
    DeletePreview.Direction direction = step.direction();
    return new DeletionStep(
        Enums.convert(step.action(), DeletionAction.class),
        step.layers(),
        step.into(),
        direction == null ? null : Enums.convert(direction, MergeDirection.class),
        step.movedBytes(),
        step.freedBytes());
  }
}
