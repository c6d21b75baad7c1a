// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.disk.merge;

import io.varve.engine.RefusedException;
import io.varve.engine.catalog.CatalogTx;
import io.varve.engine.catalog.JobRow;
import io.varve.engine.internal.store.journal.Args;
import io.varve.engine.internal.store.tree.Family;
import io.varve.engine.internal.store.tree.MergeRange;
import io.varve.engine.internal.store.tree.Plan;
import java.util.HashSet;
import java.util.List;
import java.util.Set;
import java.util.UUID;

/// Computes the layers that a job would change, from the current layer tree.
public final class JobLayers {
  private JobLayers() {}

  /// Empty for a job that has nothing to move.
  public static List<MergeRange> of(CatalogTx tx, JobRow job) {
    return switch (job.kind()) {
      case MergeJob.NAME -> merged(tx, job.family(), Args.decode(job.args()));
      case FlattenJob.NAME -> flattened(tx, Args.decode(job.args()).id("disk"));
      default -> List.of();
    };
  }

  /// True for a merge or a flatten that has nothing left to move.
  public static boolean isObsolete(CatalogTx tx, JobRow job) {
    return Set.of(MergeJob.NAME, FlattenJob.NAME).contains(job.kind()) && of(tx, job).isEmpty();
  }

  /// The disks of a job's family that have no layer above one of its ranges. Empty for a job
  /// without ranges, which may have been interrupted before it updated the VMs.
  static Set<UUID> unaffectedDisks(CatalogTx tx, JobRow job) {
    List<MergeRange> ranges = of(tx, job);
    if (ranges.isEmpty()) {
      return Set.of();
    }
    Family tree = Family.of(tx.layersOfFamily(job.family()));
    Set<UUID> above = new HashSet<>();
    ranges.forEach(range -> above.addAll(tree.branch(range.top().id())));
    Set<UUID> disks = new HashSet<>();
    tree.layers().forEach(layer -> disks.add(layer.disk()));
    tree.layers().stream()
        .filter(layer -> above.contains(layer.id()))
        .forEach(layer -> disks.remove(layer.disk()));
    return disks;
  }

  private static List<MergeRange> merged(CatalogTx tx, UUID family, Args args) {
    Set<UUID> wanted = MergeQueue.layers(args);
    Plan plan = Plan.of(Family.of(tx.layersOfFamily(family)), wanted, MergeQueue.isManual(args));
    return plan.runs().stream().filter(run -> run.holds(wanted)).toList();
  }

  private static List<MergeRange> flattened(CatalogTx tx, UUID id) {
    try {
      return tx.disk(id).stream()
          .map(disk -> FlattenPlan.of(Family.read(tx, disk.family()), disk).run())
          .toList();
    } catch (RefusedException _) {
      return List.of();
    }
  }
}
