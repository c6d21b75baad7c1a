// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.clone;

import io.varve.api.ApiException;
import io.varve.api.clone.CloneOperations;
import io.varve.api.clone.FastClone;
import io.varve.api.clone.FastClones;
import io.varve.api.clone.FlattenClone;
import io.varve.api.clone.Flattening;
import io.varve.api.clone.FullClone;
import io.varve.api.clone.FullCloneResult;
import io.varve.api.clone.PromotedClone;
import io.varve.api.disk.DiskRequest;
import io.varve.api.job.Job;
import io.varve.engine.DiskAddress;
import io.varve.engine.Varve;
import io.varve.engine.model.CloneOutcome;
import io.varve.engine.model.FlattenPreview;
import io.varve.engine.model.InstantClone;
import io.varve.engine.model.JobView;
import io.varve.engine.model.PromoteOutcome;
import io.varve.engine.view.Internals;
import io.varve.ops.Addresses;
import io.varve.ops.Handlers;
import io.varve.ops.OperationContext;
import io.varve.ops.Stopwatch;
import io.varve.ops.disk.DiskResults;
import io.varve.ops.job.JobResults;
import io.varve.ops.job.QueuedJobs;
import io.varve.ops.pool.BackupPoolGuard;
import java.util.List;
import java.util.Objects;
import java.util.UUID;
import org.jspecify.annotations.Nullable;

/// The handlers of [CloneOperations].
public final class CloneHandlers {
  private CloneHandlers() {}

  public static void register(Handlers handlers) {
    handlers.add(CloneOperations.FAST, CloneHandlers::fast);
    handlers.add(CloneOperations.FAST_OF_SNAPSHOT, CloneHandlers::fast);
    handlers.add(CloneOperations.FULL, CloneHandlers::full);
    handlers.add(CloneOperations.FULL_OF_SNAPSHOT, CloneHandlers::full);
    handlers.add(CloneOperations.FLATTEN, CloneHandlers::flatten);
    handlers.add(CloneOperations.PREVIEW_FLATTEN, CloneHandlers::previewFlatten);
    handlers.add(CloneOperations.PROMOTE, CloneHandlers::promote);
  }

  private static FastClones fast(FastClone request, OperationContext context) {
    DiskAddress source = Addresses.of(request.pool(), request.disk(), request.snapshot());
    DiskAddress target = Addresses.disk(request.targetPool(), request.name());
    Varve varve = context.varve();
    requireSamePool(varve, source, target, "a fast clone is created", "create a full clone");
    List<String> names =
        CloneNames.of(target.disk(), Objects.requireNonNullElse(request.count(), 1));
    checkPool(source, target, context);
    Stopwatch time = Stopwatch.start();
    List<CloneOutcome> made = varve.clones().fast(source, names);
    return new FastClones(made.stream().map(DiskResults::copy).toList(), time.micros());
  }

  private static FullCloneResult full(FullClone request, OperationContext context) {
    DiskAddress source = Addresses.of(request.pool(), request.disk(), request.snapshot());
    DiskAddress target = DiskAddress.parseDisk(request.to());
    Varve varve = context.varve();
    checkPool(source, target, context);
    Stopwatch time = Stopwatch.start();
    if (!request.instant()) {
      CloneOutcome made = varve.clones().full(source, target.disk(), target.pool());
      context.concerns(made.disk().pool());
      return new FullCloneResult(DiskResults.copy(made), null, List.of(), time.micros());
    }
    requireSamePool(varve, source, target, "`instant` creates the clone", "omit `instant` to copy");
    InstantClone clone = varve.clones().instant(source, target.disk());
    return new FullCloneResult(
        DiskResults.copy(clone.made()),
        clone.job(),
        QueuedJobs.run(varve, List.of(clone.job()), true),
        time.micros());
  }

  private static void checkPool(DiskAddress source, DiskAddress target, OperationContext context) {
    String named = source.pool();
    List<String> pools =
        named == null ? context.internals().poolsWithDisk(source.disk()) : List.of(named);
    if (target.pool() == null && pools.size() == 1) {
      new BackupPoolGuard(context).checkDisk(pools.getFirst());
    }
  }

  /// A fast clone is backed by the files of its source, so it is stored in the same pool.
  private static void requireSamePool(
      Varve varve, DiskAddress source, DiskAddress target, String what, String cure) {
    if (target.pool() == null || target.pool().equals(source.pool())) {
      return;
    }
    String pool = varve.disks().show(source.diskOnly()).pool();
    if (!pool.equals(target.pool())) {
      throw ApiException.usage(
          "%s in the pool of the source, '%s'".formatted(what, pool), cure + " into another pool");
    }
  }

  private static Flattening previewFlatten(FlattenClone request, OperationContext context) {
    return result(
        context.varve().clones().previewFlatten(Addresses.disk(request.pool(), request.disk())),
        null);
  }

  private static Flattening flatten(FlattenClone request, OperationContext context) {
    DiskAddress disk = Addresses.disk(request.pool(), request.disk());
    Varve varve = context.varve();
    FlattenPreview preview = varve.clones().previewFlatten(disk);
    UUID id = varve.clones().flatten(disk);
    JobView job =
        request.background()
            ? varve.jobs().show(id.toString())
            : Internals.of(varve).ownJobs().runNow(id);
    return result(preview, JobResults.of(varve, job));
  }

  public static Flattening result(FlattenPreview preview, @Nullable Job job) {
    return new Flattening(
        preview.disk(),
        preview.layers(),
        preview.movedBytes(),
        preview.grownBytes(),
        preview.freedBytes(),
        job == null ? null : job.id(),
        job == null ? List.of() : List.of(job));
  }

  private static PromotedClone promote(DiskRequest request, OperationContext context) {
    PromoteOutcome done =
        context.varve().clones().promote(Addresses.disk(request.pool(), request.disk()));
    return new PromotedClone(DiskResults.disk(done.disk()), done.from(), done.snapshots());
  }
}
