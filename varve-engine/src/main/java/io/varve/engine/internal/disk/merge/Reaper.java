// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.disk.merge;

import io.varve.engine.catalog.DeletedRow;
import io.varve.engine.catalog.JobRow;
import io.varve.engine.catalog.LayerRow;
import io.varve.engine.catalog.SnapshotRow;
import io.varve.engine.internal.store.journal.Args;
import io.varve.engine.internal.store.pool.Context;
import io.varve.engine.internal.store.pool.DomainNeeds;
import io.varve.engine.internal.store.pool.PoolDirectory;
import io.varve.engine.internal.store.pool.StateMismatch;
import io.varve.engine.internal.store.pool.UnknownReaders;
import io.varve.engine.internal.store.state.VmStates;
import io.varve.engine.internal.store.tree.Family;
import io.varve.engine.internal.store.tree.Layers;
import io.varve.engine.internal.store.tree.Plan;
import io.varve.engine.model.CollectOutcome;
import io.varve.engine.model.DeleteOutcome;
import io.varve.engine.model.DeleteOutcome.How;
import io.varve.engine.model.NodeRole;
import io.varve.image.ImageInUseException;
import java.io.IOException;
import java.nio.file.Files;
import java.time.Instant;
import java.util.ArrayList;
import java.util.HashSet;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.UUID;
import java.util.function.BiPredicate;
import org.jspecify.annotations.Nullable;

/// Deletes storage snapshots and collects retired layers.
///
/// A delete takes these steps under the family's lock:
///
/// 1. [RetireLayer] removes the names and retires the layers. A recoverable snapshot is retired
///    only when its undelete period ends. A single leaf layer is removed at once.
/// 2. [Plan] decides what happens to each retired layer. A preview uses the same plan.
/// 3. [RemoveLayer] deletes the unreferenced files.
/// 4. [MergeQueue] queues the merges. Later, [MergeJob] copies the data without the lock, and
///    [MergeCommit] installs the result.
///
/// The delete itself copies no data, so it needs no space for a merge and returns quickly.
public final class Reaper {
  private static final String NOT_MARKED =
      "a file could not be marked as deleted because it is missing, or another program has it open";
  private static final String SPARED =
      "some files that the metadata lists as deleted contain other snapshots or disks, and are"
          + " kept: varve pool rescan ";

  private final Context context;
  private final RemoveLayer remove;
  private final RetireLayer retire;
  private final MergeQueue queue;
  private final VmStates states;

  public Reaper(Context context, RemoveLayer remove, RetireLayer retire, MergeQueue queue) {
    this.context = context;
    this.states = new VmStates(context);
    this.remove = remove;
    this.retire = retire;
    this.queue = queue;
  }

  /// The immediate result of a collection.
  ///
  /// @param kept the number of remaining retired layers
  /// @param jobs the family's merge jobs
  public record Collected(
      int removed, long freedBytes, int kept, List<UUID> jobs, List<String> notes) {}

  /// Deletes storage snapshots of one family, under its lock. They can be undeleted until `until`.
  public DeleteOutcome deleteUntil(
      PoolDirectory poolDir, UUID family, List<SnapshotRow> names, List<String> shown, long until)
      throws IOException {
    requireMatchingHeaders(poolDir, names);
    List<String> notes = new ArrayList<>();
    if (!retire.retire(poolDir, family, names, shown, until)) {
      notes.add(NOT_MARKED);
    }
    Collected collected = collect(poolDir, family, false);
    notes.addAll(collected.notes());
    return new DeleteOutcome(
        How.WAITING,
        collected.freedBytes(),
        0,
        0,
        0,
        true,
        collected.removed(),
        collected.jobs(),
        notes,
        Instant.ofEpochMilli(until));
  }

  /// Permanently deletes storage snapshots of one family, under its lock, and collects their
  /// layers.
  public DeleteOutcome delete(
      PoolDirectory poolDir, UUID family, List<SnapshotRow> names, List<String> shown)
      throws IOException {
    requireMatchingHeaders(poolDir, names);
    List<String> notes = new ArrayList<>();
    long freed = 0;
    int removed = 0;
    Long gone = names.size() == 1 ? removeLeaf(poolDir, names.getFirst(), notes) : null;
    if (gone != null) {
      freed = gone;
      removed = 1;
    } else if (!retire.retire(poolDir, family, names, shown, 0)) {
      notes.add(NOT_MARKED);
    }
    Collected collected = collect(poolDir, family, false);
    notes.addAll(collected.notes());
    Set<UUID> layers = new HashSet<>(names.stream().map(SnapshotRow::layer).toList());
    Family tree = context.read(tx -> Family.of(tx.layersOfFamily(family)));
    List<LayerRow> left = tree.layers().stream().filter(row -> layers.contains(row.id())).toList();
    for (LayerRow row : left) {
      DomainNeeds.Need need =
          tree.readers(row) == 1 ? context.domains().read(context, false).get(row.id()) : null;
      if (need != null) {
        notes.add("kept as a retired layer: " + need.problem());
      }
      if (tree.readers(row) > 1) {
        notes.add("kept as a retired layer: " + tree.readers(row) + " layers depend on it");
      }
    }
    Set<UUID> own = left.isEmpty() ? Set.of() : jobsOf(poolDir, tree, layers);
    Set<UUID> jobs = new LinkedHashSet<>(own);
    jobs.addAll(collected.jobs());
    How how = left.isEmpty() ? How.REMOVED : own.isEmpty() ? How.RETIRED : How.QUEUED;
    int others = removed + collected.removed() - (layers.size() - left.size());
    return new DeleteOutcome(
        how, freed + collected.freedBytes(), 0, 0, 0, true, others, List.copyOf(jobs), notes);
  }

  private void requireMatchingHeaders(PoolDirectory poolDir, List<SnapshotRow> names)
      throws IOException {
    for (SnapshotRow name : names) {
      StateMismatch.requireNone(poolDir, context.read(tx -> Layers.require(tx, name.layer())));
    }
  }

  /// Fast path for a layer without readers. Returns the freed bytes, or null if it has any.
  private @Nullable Long removeLeaf(PoolDirectory poolDir, SnapshotRow name, List<String> notes)
      throws IOException {
    LayerRow layer = context.read(tx -> Layers.require(tx, name.layer()));
    if (!context.read(tx -> tx.children(layer.id())).isEmpty()
        || UnknownReaders.of(context, poolDir).read(layer.id())) {
      return null;
    }
    try {
      return remove.remove(poolDir, layer, name.id());
    } catch (ImageInUseException e) {
      notes.add("kept as a retired layer for now: " + e.getMessage());
      return null;
    }
  }

  /// The unfinished jobs that will merge any of these layers. A job merges every whole range that
  /// contains one of its own layers.
  private Set<UUID> jobsOf(PoolDirectory poolDir, Family tree, Set<UUID> layers) {
    UUID family = tree.layers().iterator().next().family();
    Set<UUID> jobs = new LinkedHashSet<>();
    for (JobRow job : context.read(tx -> tx.jobsOfFamily(poolDir.row().id(), family))) {
      if (job.kind().equals(MergeJob.NAME) && !job.state().ended()) {
        Set<UUID> own = MergeQueue.layers(Args.decode(job.args()));
        boolean takes =
            own.stream().anyMatch(layers::contains)
                || Plan.of(tree, own, false).runs().stream()
                    .anyMatch(run -> run.holds(own) && run.holds(layers));
        if (takes) {
          jobs.add(job.id());
        }
      }
    }
    return jobs;
  }

  /// Removes a family's retired layers or queues their merges, under its lock.
  ///
  /// @param manual true for a user's request, which also merges into other disks' layers and
  ///   retries failed and cancelled jobs
  public Collected collect(PoolDirectory poolDir, UUID family, boolean manual) throws IOException {
    List<String> notes = new ArrayList<>();
    List<DeletedRow> deleted = context.read(tx -> tx.deletedSnapshots(poolDir.row().id()));
    if (new GraceClock(context, poolDir).isRight(deleted)) {
      endGraces(poolDir, family, context.now());
    } else {
      notes.add(GraceClock.IN_DOUBT.formatted(poolDir.row().name()));
    }
    Removed removed = removeUnread(poolDir, family, notes);
    states.sweep(family);
    Family left = context.read(tx -> Family.of(tx.layersOfFamily(family)));
    Set<UUID> idle = manual ? DeferredMerges.idleReaders(context, poolDir, family, left) : Set.of();
    List<UUID> jobs =
        context.read(
            tx -> queue.ensure(tx, poolDir.row().id(), family, left, Map.of(), manual, idle));
    if (manual) {
      markAgain(poolDir, left, notes);
    }
    int retired =
        (int) left.layers().stream().filter(row -> row.role() == NodeRole.RETIRED).count();
    return new Collected(removed.layers, removed.bytes, retired, jobs, notes);
  }

  /// Retries the header updates that were skipped because a file was in use when it was deleted.
  private void markAgain(PoolDirectory poolDir, Family tree, List<String> notes)
      throws IOException {
    List<LayerRow> nameless =
        tree.layers().stream()
            .filter(row -> row.role() == NodeRole.RETIRED || row.role() == NodeRole.DELETED)
            .toList();
    Set<UUID> spared = disksWithOtherStates(poolDir, nameless);
    if (!spared.isEmpty()) {
      notes.add(SPARED + poolDir.row().name());
    }
    for (LayerRow row : nameless) {
      if (Files.notExists(poolDir.file(row))) {
        notes.add(poolDir.file(row) + " is missing: varve doctor " + poolDir.row().name());
      } else if (!spared.contains(row.disk())) {
        long until = context.read(tx -> RetireLayer.until(tx, row));
        RetireLayer.mark(context, poolDir, row.family(), row.id(), until);
      }
    }
  }

  /// The disks whose layer headers contradict the metadata. If the metadata is an old copy, such a
  /// disk may since have been undeleted with all its snapshots.
  private static Set<UUID> disksWithOtherStates(PoolDirectory poolDir, List<LayerRow> layers)
      throws IOException {
    Set<UUID> disks = new HashSet<>();
    for (LayerRow layer : layers) {
      if (StateMismatch.isIn(poolDir, layer)) {
        disks.add(layer.disk());
      }
    }
    return disks;
  }

  /// @param bytes the space freed
  record Removed(int layers, long bytes) {}

  /// Removes unreferenced layers, under the family's lock.
  ///
  /// @param notes receives a line for each layer that is kept because it is in use or backs an
  ///   untracked file; if null, a layer in use is an error
  Removed removeUnread(PoolDirectory poolDir, UUID family, @Nullable List<String> notes)
      throws IOException {
    Family tree = context.read(tx -> Family.of(tx.layersOfFamily(family)));
    Set<UUID> kept = new HashSet<>();
    int removed = 0;
    long freed = 0;
    UnknownReaders unknown = tree.unread().isEmpty() ? null : UnknownReaders.of(context, poolDir);
    for (LayerRow row : tree.unread()) {
      if (tree.children(row.id()).stream().anyMatch(child -> kept.contains(child.id()))) {
        kept.add(row.id());
      } else if (unknown != null && unknown.read(row.id())) {
        kept.add(row.id());
        if (notes != null) {
          notes.add(kept(row, unknown.why(row.id())) + ". " + unknown.cure(row.id()));
        }
      } else {
        try {
          freed += remove.remove(poolDir, row, null);
          removed++;
        } catch (ImageInUseException e) {
          if (notes == null) {
            throw e;
          }
          kept.add(row.id());
          notes.add(kept(row, e.getMessage()));
        }
      }
    }
    return new Removed(removed, freed);
  }

  private static String kept(LayerRow row, @Nullable String why) {
    return "retired layer " + row.id() + " is kept for now: " + why;
  }

  /// Retires the deleted snapshots whose undelete period ends at or before `moment`. The caller
  /// holds the family's lock.
  public void endGraces(PoolDirectory poolDir, UUID family, long moment) throws IOException {
    endGraces(poolDir, family, (row, _) -> row.untilMillis() <= moment);
  }

  /// The same for the deleted snapshots and disks that a filter selects.
  public void endGraces(PoolDirectory poolDir, UUID family, BiPredicate<DeletedRow, LayerRow> ended)
      throws IOException {
    List<Due> due = new ArrayList<>();
    context.write(tx -> {
      due.clear();
      for (DeletedRow row : tx.deletedSnapshots(poolDir.row().id())) {
        LayerRow layer = Layers.require(tx, row.layer());
        if (ended.test(row, layer) && layer.family().equals(family)) {
          String disk = tx.disk(layer.disk()).map(own -> own.name() + "@").orElse("");
          due.add(new Due(row, layer, disk + row.name()));
        }
      }
    });
    Set<UUID> spared = disksWithOtherStates(poolDir, due.stream().map(Due::layer).toList());
    due.removeIf(each -> spared.contains(each.layer.disk()));
    if (!due.isEmpty()) {
      List<String> shown = due.stream().map(Due::shown).toList();
      retire.end(poolDir, family, due.stream().map(Due::row).toList(), shown);
    }
  }

  /// A deleted snapshot whose undelete period has ended.
  private record Due(DeletedRow row, LayerRow layer, String shown) {}

  static CollectOutcome outcome(Collected at) {
    return new CollectOutcome(at.removed(), at.freedBytes(), 0, at.kept(), at.notes());
  }
}
