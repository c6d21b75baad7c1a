// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.disk.merge;

import io.varve.engine.catalog.JobRow;
import io.varve.engine.catalog.LayerRow;
import io.varve.engine.internal.access.job.JobKind;
import io.varve.engine.internal.access.job.JobRun;
import io.varve.engine.internal.disk.space.DeadData;
import io.varve.engine.internal.disk.space.DeadData.Dead;
import io.varve.engine.internal.disk.space.LayerSpaces;
import io.varve.engine.internal.disk.space.SpaceTree;
import io.varve.engine.internal.store.journal.Args;
import io.varve.engine.internal.store.pool.Context;
import io.varve.engine.internal.store.pool.PoolDirectory;
import io.varve.engine.internal.store.tree.Family;
import io.varve.engine.internal.store.tree.Plan;
import io.varve.engine.model.NodeRole;
import java.io.IOException;
import java.util.HashSet;
import java.util.List;
import java.util.Set;
import java.util.UUID;

/// The job that punches [DeadData] out of retired layers that cannot be merged because they have
/// several readers.
public record ReclaimJob(Context context, LayerSpaces spaces, DeadDataPunch punch)
    implements JobKind {
  public static final String NAME = "reclaim";

  @Override
  public String name() {
    return NAME;
  }

  static JobRow queued(Context context, PoolDirectory poolDir, UUID family, String subject) {
    return JobRow.queued(
        context.newId(),
        poolDir.row().id(),
        family,
        NAME,
        subject,
        new Args().encode(),
        context.now());
  }

  @Override
  public void run(JobRun job) throws IOException {
    try (DeadDataPunch.Claims claims = job.alone(() -> claim(job))) {
      job.step("look");
      List<Dead> dead = find(job.poolDir(), claims.family(), merging(job));
      long total = dead.stream().mapToLong(Dead::bytes).sum();
      job.plan(job.done() + total, job.done());
      punch.punch(job, claims, dead, withRole(claims.family(), NodeRole.ACTIVE), job::moved);
    }
  }

  private DeadDataPunch.Claims claim(JobRun job) throws IOException {
    Family family = context.read(tx -> Family.read(tx, job.row().family()));
    return punch.claim(job.poolDir(), family, withRole(family, NodeRole.RETIRED));
  }

  private static List<LayerRow> withRole(Family family, NodeRole role) {
    return family.layers().stream().filter(row -> row.role() == role).toList();
  }

  private Set<UUID> merging(JobRun job) {
    Set<UUID> layers = new HashSet<>();
    context.read(tx -> tx.jobsOfFamily(job.row().pool(), job.row().family())).stream()
        .filter(row -> row.kind().equals(MergeJob.NAME) && !row.state().ended())
        .forEach(row -> layers.addAll(MergeQueue.layers(Args.decode(row.args()))));
    return layers;
  }

  /// Finds the dead data according to the current indexes.
  ///
  /// @param merging layers to skip, because a merge will remove them
  List<Dead> find(PoolDirectory poolDir, Family family, Set<UUID> merging) throws IOException {
    List<LayerRow> kept =
        Plan.of(family, Set.of(), false).kept().stream()
            .filter(row -> !merging.contains(row.id()))
            .toList();
    return kept.isEmpty()
        ? List.of()
        : DeadData.hidden(SpaceTree.of(poolDir, family, spaces), kept).dead();
  }

  /// Data in the frozen layers of a family.
  long frozen(PoolDirectory poolDir, Family family) throws IOException {
    long bytes = 0;
    for (LayerRow row : family.layers()) {
      if (row.role() != NodeRole.ACTIVE) {
        bytes += spaces.of(poolDir.file(row)).space().dataBytes();
      }
    }
    return bytes;
  }
}
