// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.disk.integrity;

import io.varve.engine.DamagedException;
import io.varve.engine.catalog.LayerRow;
import io.varve.engine.internal.access.job.JobRun;
import io.varve.engine.internal.disk.space.DeadData;
import io.varve.engine.internal.disk.space.RangeSet;
import io.varve.engine.internal.store.journal.FileStamps;
import io.varve.engine.internal.store.pool.Context;
import io.varve.engine.internal.store.pool.JobWaitException;
import io.varve.engine.internal.store.pool.PoolDirectory;
import io.varve.engine.internal.store.tree.Family;
import io.varve.engine.model.NodeRole;
import io.varve.image.storage.LockMode;
import io.varve.image.storage.NoSpaceException;
import java.io.IOException;
import java.nio.file.Files;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.UUID;
import java.util.stream.Collectors;

/// Keeps jobs from hiding damage. The job has claimed its layers, and has not changed them yet.
///
/// If the top layer has checksums, those of the others stay reachable through them, and nothing is
/// read. A frozen top layer gets its checksums first. An active one can have none, so the data that
/// it is about to take over is verified.
public final class MergeGuard {
  private static final String RUN = "verified-run";
  private static final String CURSOR = "verified-to";

  /// Progress is saved after each such range of the disk.
  private static final long SLICE = 16L << 30;

  private final Context context;
  private final JobRun job;
  private final PoolDirectory poolDir;
  private final Pace pace;

  public MergeGuard(Context context, JobRun job) {
    this.context = context;
    this.job = job;
    this.poolDir = job.poolDir();
    this.pace = job::read;
  }

  /// Call it before the job opens a layer for writing, so that its writes are not taken for those
  /// of another program.
  public FileStamps.Change beforeOpen(List<LayerRow> rows) throws IOException {
    return new FileStamps(context, poolDir)
        .beforeMerge(
            rows.stream().map(LayerRow::id).toList(),
            rows.stream().filter(this::hasChecksums).map(LayerRow::id).toList());
  }

  /// @param rows the top layer first
  /// @throws JobWaitException if damage would be copied or would lose its checksums
  public void beforeCopy(List<LayerRow> rows) throws IOException {
    if (rows.stream().noneMatch(this::hasChecksums)) {
      return;
    }
    LayerRow top = rows.getFirst();
    requireUndamaged(rows);
    addChecksums(rows.reversed());
    if (!hasChecksums(top)) {
      verify(rows);
    }
  }

  /// Like [#beforeCopy], for a merge, which may change all layers but the top one.
  public void beforeMerge(List<LayerRow> rows) throws IOException {
    beforeCopy(rows);
    if (rows.getFirst().role() == NodeRole.RETIRED) {
      new FreedRanges(context, poolDir)
          .inherit(new LayerVerifier(context).familyOf(rows.getFirst().id()), rows);
    }
    markAltered(rows.subList(1, rows.size()));
  }

  /// Before compaction frees ranges of a retired layer. That also changes what the retired layers
  /// above it show.
  public void beforeReclaim(Family family, DeadData.Dead dead) throws IOException {
    if (!hasChecksums(dead.layer())) {
      recordFreed(family, dead);
      return;
    }
    Set<UUID> branch = family.branch(dead.layer().id());
    boolean wholeBlocks = dead.ranges().stream().allMatch(edge -> edge % Blocks.SIZE == 0);
    List<LayerRow> above =
        context.read(tx -> ChecksumBuilder.frozen(tx, poolDir)).stream()
            .filter(row -> branch.contains(row.id()))
            .toList();
    List<LayerRow> altered =
        above.stream()
            .filter(row -> row.role() == NodeRole.RETIRED)
            .filter(row -> !wholeBlocks || !row.id().equals(dead.layer().id()))
            .toList();
    if (!altered.isEmpty()) {
      addChecksums(above);
      markAltered(altered);
    }
  }

  private void recordFreed(Family family, DeadData.Dead dead) throws IOException {
    RangeSet.Builder ranges = new RangeSet.Builder();
    for (int i = 0; i < dead.ranges().size(); i += 2) {
      ranges.add(dead.ranges().get(i), dead.ranges().get(i + 1));
    }
    try (LayerReader reader = new LayerReader(poolDir, family, LockMode.NONE)) {
      RangeSet data = FreedRanges.withData(reader.layer(dead.layer()), ranges.build());
      new FreedRanges(context, poolDir).update(dead.layer().id(), data::plus);
    }
  }

  private boolean hasChecksums(LayerRow layer) {
    return context.read(tx -> ChecksumRow.of(tx, layer)).isPresent()
        || Files.exists(new ChecksumFiles(poolDir).file(layer.id()));
  }

  /// True if these lower layers of a merge show that it has not begun to copy.
  public boolean isUntouched(List<LayerRow> lower) {
    return context.read(tx ->
        lower.stream()
            .flatMap(each -> ChecksumRow.of(tx, each).stream())
            .anyMatch(row -> !row.altered()));
  }

  /// The blocks in these ranges that a layer no longer shows as its checksums describe them, as
  /// after an interrupted merge into it.
  public RangeSet changedBlocks(LayerRow layer, RangeSet ranges) throws IOException {
    Family family = new LayerVerifier(context).familyOf(layer.id());
    Optional<LayerRow> described =
        family.chain(layer.id()).stream().filter(this::hasChecksums).findFirst();
    if (described.isEmpty()) {
      return RangeSet.NONE;
    }
    try (LayerReader reader = new LayerReader(poolDir, family, LockMode.NONE)) {
      return new BlockScan(reader, new ChecksumFiles(poolDir), described.get(), _ -> {})
          .mismatches(ranges.roundedOut(Blocks.SIZE));
    }
  }

  /// Before a job changes the parts of these retired layers that nothing reads.
  private void markAltered(List<LayerRow> layers) {
    context.write(
        tx -> layers.forEach(each -> ChecksumRow.change(tx, each, ChecksumRow::asAltered)));
  }

  private void addChecksums(List<LayerRow> parentsFirst) throws IOException {
    Set<UUID> frozen =
        context.read(tx -> ChecksumBuilder.frozen(tx, poolDir)).stream()
            .map(LayerRow::id)
            .collect(Collectors.toSet());
    try {
      for (LayerRow layer : parentsFirst) {
        if (frozen.contains(layer.id())) {
          new ChecksumBuilder(context, poolDir).add(layer.id(), job.row().id(), pace);
        }
      }
    } catch (NoSpaceException | ChecksumFiles.Invalid e) {
      // A merge frees space, so it must not need any. The caller verifies instead.
      context.warn("a layer got no checksums before its merge", e);
    }
  }

  private void verify(List<LayerRow> rows) throws IOException {
    LayerVerifier verifier = new LayerVerifier(context);
    Family family = verifier.familyOf(rows.getFirst().id());
    String run = rows.stream().map(row -> row.id().toString()).collect(Collectors.joining(" "));
    long from = run.equals(job.args().textOrNull(RUN)) ? job.args().number(CURSOR) : 0;
    try (LayerReader reader = new LayerReader(poolDir, family, LockMode.NONE)) {
      long size = reader.layer(rows.getFirst()).size();
      long slice = Math.max(SLICE, Blocks.roundUp(size / 256));
      for (; from < size; from += slice) {
        RangeSet range = RangeSet.of(from, from + slice);
        for (LayerRow layer : rows.stream().filter(this::hasChecksums).toList()) {
          LayerVerifier.Finding found =
              verifier.inspect(poolDir, family, layer, reader, range, pace);
          if (!found.isClean()) {
            verifier.add(poolDir, layer, reader, found);
          }
        }
        requireUndamaged(rows);
        // A job that is interrupted after a complete pass may wait for weeks, so it starts over.
        job.save(job.args().with(RUN, run).with(CURSOR, from + slice < size ? from + slice : 0));
      }
    }
  }

  private void requireUndamaged(List<LayerRow> rows) throws IOException {
    KnownDamage known = new KnownDamage(context);
    Set<UUID> ids = rows.stream().map(LayerRow::id).collect(Collectors.toSet());
    for (Map.Entry<LayerRow, ChecksumRow> each : known.layers(poolDir).entrySet()) {
      LayerRow layer = each.getKey();
      ChecksumRow row = each.getValue();
      if (ids.contains(layer.id()) && (row.problem() != null || reachesTop(layer, row, rows))) {
        DamagedException damage = known.refusal(poolDir, layer);
        throw JobWaitException.blocked(damage.reason() + ". " + damage.cure());
      }
    }
  }

  private boolean reachesTop(LayerRow layer, ChecksumRow row, List<LayerRow> rows)
      throws IOException {
    Family family = new LayerVerifier(context).familyOf(layer.id());
    Set<UUID> readers = family.branch(rows.getFirst().id());
    return DamageReach.of(poolDir, family, layer, row.damaged(), row.altered()).keySet().stream()
        .anyMatch(reader -> readers.contains(reader.id()));
  }
}
