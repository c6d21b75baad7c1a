// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.disk.merge;

import io.varve.engine.catalog.CatalogTx;
import io.varve.engine.catalog.JobRow;
import io.varve.engine.internal.access.job.EndedJobs;
import io.varve.engine.internal.access.job.JobCollector;
import io.varve.engine.internal.store.journal.Args;
import io.varve.engine.internal.store.pool.Context;
import io.varve.engine.internal.store.tree.Family;
import io.varve.engine.internal.store.tree.MergeRange;
import io.varve.engine.internal.store.tree.Plan;
import io.varve.engine.model.JobState;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.HashSet;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Set;
import java.util.UUID;
import java.util.function.Predicate;

/// Queues a job for each range of retired layers that has none, except for [DeferredMerges] and
/// [PostponedMerges]. Idempotent.
public record MergeQueue(Context context) {
  private static final String LAYERS = "layers";
  private static final String CLONES = "clones";

  /// The layers that a merge job is responsible for.
  static Set<UUID> layers(Args args) {
    Set<UUID> ids = new HashSet<>();
    args.list(LAYERS).forEach(id -> ids.add(UUID.fromString(id)));
    return ids;
  }

  /// Adds to a job's arguments the layers that have since joined its ranges.
  static Args withAll(Args args, Plan plan) {
    Set<UUID> own = layers(args);
    Set<UUID> all = new LinkedHashSet<>(own);
    plan.runs().stream()
        .filter(run -> run.holds(own))
        .forEach(run -> run.gone().forEach(row -> all.add(row.id())));
    return withLayers(args, all);
  }

  static Args withLayers(Args args, Set<UUID> layers) {
    return args.withList(LAYERS, List.copyOf(layers));
  }

  /// True if a user has asked for the merge itself. The job then merges any layer into a clone, and
  /// postpones nothing.
  static boolean isManual(Args args) {
    return args.flag(CLONES);
  }

  /// Returns the jobs for a family's merge ranges, queuing those that are missing.
  ///
  /// @param tree the family's current layer tree
  /// @param explicit the layers that the user has just deleted, with their names
  /// @param manual true for a user's request, which also merges into clones and retries failed,
  ///   cancelled and deferred merges
  List<UUID> ensure(
      CatalogTx tx,
      UUID pool,
      UUID family,
      Family tree,
      Map<UUID, String> explicit,
      boolean manual) {
    return ensure(tx, pool, family, tree, explicit, manual, Set.of());
  }

  /// @param spared the top layers of ranges to skip
  List<UUID> ensure(
      CatalogTx tx,
      UUID pool,
      UUID family,
      Family tree,
      Map<UUID, String> explicit,
      boolean manual,
      Set<UUID> spared) {
    List<JobRow> all = tx.jobsOfFamily(pool, family);
    if (all.size() > 2 * EndedJobs.MOST) {
      EndedJobs.tidy(tx);
    }
    List<JobRow> jobs = unfinished(all);
    List<UUID> found = new ArrayList<>();
    Set<UUID> postponed = PostponedMerges.layers(all);
    Predicate<MergeRange> deferred =
        DeferredMerges.leftBy(all)
            .or(run -> run.gone().stream().allMatch(row -> postponed.contains(row.id())));
    for (MergeRange run : Plan.of(tree, explicit.keySet(), manual).runs()) {
      if ((manual || !deferred.test(run)) && !spared.contains(run.top().id())) {
        found.add(jobFor(tx, pool, run, jobs, explicit, manual));
      }
    }
    return found;
  }

  /// Returns the job for a postponed range, queuing it if it is missing. Empty if the range has
  /// changed.
  ///
  /// @param postponed all such layers of its family
  List<UUID> resume(CatalogTx tx, MergeRange run, Set<UUID> postponed) {
    UUID pool = run.top().pool();
    UUID family = run.top().family();
    return Plan.of(Family.of(tx.layersOfFamily(family)), postponed, false).runs().contains(run)
        ? List.of(jobFor(tx, pool, run, unfinished(tx.jobsOfFamily(pool, family)), Map.of(), false))
        : List.of();
  }

  /// The merge jobs that are not done, with those that can still run first.
  private static List<JobRow> unfinished(List<JobRow> jobs) {
    return jobs.stream()
        .filter(job -> job.kind().equals(MergeJob.NAME) && job.state() != JobState.DONE)
        .sorted(Comparator.comparing(job -> job.state().ended()))
        .toList();
  }

  private UUID jobFor(
      CatalogTx tx,
      UUID pool,
      MergeRange run,
      List<JobRow> jobs,
      Map<UUID, String> explicit,
      boolean manual) {
    List<UUID> ids = run.gone().stream().map(row -> row.id()).toList();
    for (JobRow job : jobs) {
      Set<UUID> own = layers(Args.decode(job.args()));
      // A failed or cancelled job suppresses a new one, unless the range has grown since.
      boolean covers = !job.state().ended() || (!manual && own.containsAll(ids));
      if (run.holds(own) && covers) {
        if (manual) {
          tx.update(job.withArgs(Args.decode(job.args()).with(CLONES, true).encode()));
        }
        return job.id();
      }
    }
    JobRow job =
        JobRow.queued(
            context.newId(),
            pool,
            run.top().family(),
            MergeJob.NAME,
            subject(run, explicit),
            new Args().withList(LAYERS, ids).with(CLONES, manual).encode(),
            context.now());
    tx.insert(job);
    JobCollector.queued(job.id());
    return job.id();
  }

  private static String subject(MergeRange run, Map<UUID, String> names) {
    List<String> known =
        run.gone().reversed().stream()
            .map(row -> names.get(row.id()))
            .filter(Objects::nonNull)
            .toList();
    String first =
        known.isEmpty()
            ? "layer " + run.gone().getFirst().id().toString().substring(0, 8)
            : known.getFirst();
    int more = run.gone().size() - 1;
    return more == 0 ? first : first + " and " + more + " more";
  }
}
