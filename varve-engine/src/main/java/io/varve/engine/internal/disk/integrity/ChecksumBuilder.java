// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.disk.integrity;

import io.varve.engine.catalog.CatalogTx;
import io.varve.engine.catalog.JobRow;
import io.varve.engine.catalog.LayerRow;
import io.varve.engine.internal.disk.space.RangeSet;
import io.varve.engine.internal.store.journal.FileStamps;
import io.varve.engine.internal.store.journal.SnapshotWatches;
import io.varve.engine.internal.store.pool.Context;
import io.varve.engine.internal.store.pool.LayerFiles;
import io.varve.engine.internal.store.pool.PoolDirectory;
import io.varve.engine.internal.store.pool.PoolLocks;
import io.varve.engine.internal.store.tree.Family;
import io.varve.engine.internal.store.tree.Layers;
import io.varve.engine.model.JobState;
import io.varve.engine.model.NodeRole;
import io.varve.image.storage.LockMode;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.file.Files;
import java.nio.file.NoSuchFileException;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Set;
import java.util.UUID;
import java.util.function.Consumer;
import java.util.function.Predicate;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;

/// Computes the checksums of a frozen layer whose parent has some.
///
/// If the layer holds only a part of a block, the rest is compared with the parent's checksum
/// first. Otherwise damage in the parent would get a valid checksum in the child.
record ChecksumBuilder(Context context, PoolDirectory poolDir) {
  private static final String CHANGING = "a job or an incomplete operation was changing its disk";

  /// @param doubtful blocks that the layer holds a part of, and that differ in the parent
  record Computed(BlockChecksums checksums, RangeSet doubtful) {}

  /// The layers that get checksums, parents first. The top layer of a deleted disk gets none,
  /// because it takes writes again after an undelete.
  static List<LayerRow> frozen(CatalogTx tx, PoolDirectory poolDir) {
    List<LayerRow> all = tx.layersOfPool(poolDir.row().id());
    Map<UUID, UUID> deleted = new HashMap<>();
    tx.deletedSnapshots(poolDir.row().id())
        .forEach(row -> deleted.put(row.layer(), row.snapshot()));
    Family tree = Family.of(all);
    List<LayerRow> ordered = new ArrayList<>();
    tree.layers().stream().filter(row -> tree.layer(row.parent()) == null).forEach(ordered::add);
    for (int i = 0; i < ordered.size(); i++) {
      ordered.addAll(tree.children(ordered.get(i).id()));
    }
    ordered.removeIf(row ->
        row.role() == NodeRole.ACTIVE
            || row.disk().equals(deleted.get(row.id()))
            || (row.role() == NodeRole.RETIRED && tree.readers(row) == 0));
    return ordered;
  }

  /// Gives a layer its first checksums. It holds a lock only to publish them.
  ///
  /// @param job the caller's job, or null
  /// @return null if it has checksums now or no longer exists, otherwise the reason
  @Nullable String add(UUID id, @Nullable UUID job, Pace pace) throws IOException {
    return add(id, job, null, pace);
  }

  /// @param known checksums of blocks that need not be read, or null
  @Nullable String add(UUID id, @Nullable UUID job, @Nullable BlockChecksums known, Pace pace)
      throws IOException {
    LayerVerifier verifier = new LayerVerifier(context);
    Family family = verifier.familyOf(id);
    LayerRow layer = family.layer(id);
    if (layer == null || context.read(tx -> ChecksumRow.of(tx, layer)).isPresent()) {
      return null;
    }
    LayerRow parent = family.layer(layer.parent());
    if (parent != null && context.read(tx -> ChecksumRow.of(tx, parent)).isEmpty()) {
      return "its backing layer has no checksums yet";
    }
    ChecksumFiles files = new ChecksumFiles(poolDir);
    if (Files.exists(files.file(id))) {
      // The row was lost, or a crash prevented its creation.
      return publish(layer, null, null, _ -> true);
    }
    List<JobRow> before = context.read(tx -> otherJobs(tx, layer, job));
    FileStamps.Stamp stamp = new FileStamps(context, poolDir).actual(id);
    Computed computed;
    try (LayerReader reader = new LayerReader(poolDir, family, LockMode.NONE).uncached()) {
      LayerFiles.requireLayer(reader.layer(layer), id);
      computed = compute(reader, files, family, layer, RangeSet.NONE, true, known, pace);
    } catch (NoSuchFileException | ChecksumFiles.Invalid e) {
      // Wait for a merge that has removed the file but not yet its row.
      try (PoolLocks.Held _ = context.locks().shared(poolDir, layer.family())) {
        Family now = verifier.familyOf(id);
        if (now.layer(id) == null) {
          return null;
        }
        if (family.chain(id).stream().anyMatch(row -> now.layer(row.id()) == null)) {
          return CHANGING;
        }
      }
      throw e;
    }
    if (parent != null && isInherited(family, layer, parent, computed.doubtful)) {
      if (job == null) {
        for (LayerRow each : family.chain(parent.id())) {
          verifier.verify(poolDir, each.id(), computed.doubtful, pace);
        }
      }
      return "it shares a block with a damaged backing layer";
    }
    // A job renews the stamp only after its own writes.
    if (job == null
        && before.stream().allMatch(each -> each.state().ended())
        && new OutsideChanges(context, poolDir).isUnverifiable(stamp)) {
      context.write(tx ->
          tx.snapshotOfLayer(id)
              .ifPresent(
                  row -> new AcceptedChange(row.id(), RangeSet.NONE, false).add(tx, layer.pool())));
    }
    return publish(
        layer,
        computed.checksums,
        stamp,
        tx ->
            isUndisturbed(
                before,
                otherJobs(tx, layer, job),
                !computed.doubtful.isEmpty() || Layers.require(tx, id).role() == NodeRole.RETIRED));
  }

  private boolean isInherited(Family family, LayerRow layer, LayerRow parent, RangeSet doubtful)
      throws IOException {
    if (doubtful.isEmpty()) {
      return false;
    }
    boolean altered =
        context.read(tx -> ChecksumRow.of(tx, parent)).map(ChecksumRow::altered).orElse(false);
    Set<UUID> branch = family.branch(layer.id());
    return DamageReach.of(poolDir, family, parent, doubtful, altered).keySet().stream()
        .anyMatch(row -> branch.contains(row.id()));
  }

  private static List<JobRow> otherJobs(CatalogTx tx, LayerRow layer, @Nullable UUID own) {
    return tx.jobsOfFamily(layer.pool(), layer.family()).stream()
        .filter(job -> !job.id().equals(own))
        .toList();
  }

  /// Returns true if no job can have changed what was read without a lock. Any job may change a
  /// retired layer, and a cancelled one frees its copies in other layers too.
  private static boolean isUndisturbed(List<JobRow> before, List<JobRow> after, boolean retired) {
    if (retired
        && Stream.concat(before.stream(), after.stream())
            .anyMatch(job -> job.state() == JobState.RUNNING)) {
      return false;
    }
    Set<List<Object>> known =
        before.stream().map(ChecksumBuilder::progress).collect(Collectors.toSet());
    return after.stream()
        .filter(job -> retired || job.state() == JobState.CANCELLED)
        .allMatch(job -> known.contains(progress(job)));
  }

  private static List<Object> progress(JobRow job) {
    return List.of(job.id(), job.bytes(), job.state().ended());
  }

  /// @param checksums null if the file exists
  /// @param stamp of the file that they were computed from
  private @Nullable String publish(
      LayerRow layer,
      @Nullable BlockChecksums checksums,
      FileStamps.@Nullable Stamp stamp,
      Predicate<CatalogTx> valid)
      throws IOException {
    try (PoolLocks.Held held = context.locks().exclusive(poolDir, layer.family())) {
      LayerRow now = context.read(tx -> tx.layer(layer.id())).orElse(null);
      if (now == null || context.read(tx -> ChecksumRow.of(tx, layer)).isPresent()) {
        return null;
      }
      if (!Objects.equals(now.parent(), layer.parent())
          || !now.family().equals(layer.family())
          || !context.read(
              tx -> tx.intents(now.pool(), now.family()).isEmpty() && valid.test(tx))) {
        return CHANGING;
      }
      if (checksums != null) {
        new ChecksumFiles(poolDir).write(held.fence(), checksums);
      }
      ChecksumRow row =
          checksums == null
              ? new ChecksumRow(now.id(), now.role() == NodeRole.RETIRED, 0)
              : new ChecksumRow(now.id(), false, context.now());
      Consumer<CatalogTx> endWatch = new SnapshotWatches(context, poolDir).end(List.of(now.id()));
      context.write(tx -> {
        endWatch.accept(tx);
        ChecksumRow.ROWS.in(tx, now.pool()).put(row);
        if (stamp != null) {
          new FileStamps(context, poolDir).put(tx, stamp);
        }
      });
      return null;
    }
  }

  /// @param also blocks to record although the layer may not hold them
  /// @param checked whether to look for doubtful blocks
  static Computed compute(
      LayerReader reader,
      ChecksumFiles files,
      Family family,
      LayerRow layer,
      RangeSet also,
      boolean checked,
      @Nullable BlockChecksums known,
      Pace pace)
      throws IOException {
    long size = reader.layer(layer).size();
    RangeSet.Builder broken = new RangeSet.Builder();
    RangeSet held = reader.held(layer, RangeSet.of(0, size), broken);
    LayerRow parent = family.layer(layer.parent());
    RangeSet touched = held.plus(broken.build()).plus(also);
    if (parent != null && size < reader.layer(parent).size()) {
      // A shrink changes the block that it ends in.
      touched = touched.plus(RangeSet.of(size, Blocks.roundUp(size)));
    }
    RangeSet blocks = touched.roundedOut(Blocks.SIZE).within(RangeSet.of(0, Blocks.roundUp(size)));
    BlockChecksums.Builder checksums = new BlockChecksums.Builder();
    ByteBuffer buffer = ReadBuffer.get();
    for (int i = 0; i < blocks.count(); i++) {
      for (long at = blocks.start(i); at < blocks.end(i); ) {
        BlockChecksums.Entry given = known == null ? null : known.at(at);
        if (given != null && given.checksum() != null) {
          long end = Math.min(given.end(), blocks.end(i));
          checksums.add(at, end, given.checksum());
          at = end;
          continue;
        }
        long zeros = reader.zerosUntil(layer, at, blocks.end(i));
        if (zeros > at) {
          checksums.add(at, zeros, Blocks.ZERO_CHECKSUM);
          at = zeros;
          continue;
        }
        int length = (int) Math.min(Blocks.BATCH, blocks.end(i) - at);
        reader.read(layer, at, buffer.slice(0, length));
        for (int done = 0; done < length; done += Blocks.SIZE, at += Blocks.SIZE) {
          checksums.add(at, at + Blocks.SIZE, Blocks.checksum(buffer.slice(done, Blocks.SIZE)));
        }
        pace.read(length);
      }
    }
    // Afterwards, so that it also notices what a merge has freed during the reads above.
    RangeSet partial = blocks.within(RangeSet.of(0, size)).without(held).roundedOut(Blocks.SIZE);
    return new Computed(
        checksums.build(new BlockChecksums.Header(layer.id(), layer.parent(), size)),
        parent == null || !checked
            ? RangeSet.NONE
            : new BlockScan(reader, files, parent, pace).mismatches(partial));
  }
}
