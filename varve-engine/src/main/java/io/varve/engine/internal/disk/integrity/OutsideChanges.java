// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.disk.integrity;

import io.varve.engine.ProblemCode;
import io.varve.engine.RefusedException;
import io.varve.engine.catalog.LayerRow;
import io.varve.engine.catalog.SnapshotRow;
import io.varve.engine.internal.disk.space.RangeSet;
import io.varve.engine.internal.store.journal.FileStamps;
import io.varve.engine.internal.store.lifecycle.ReplicaRow;
import io.varve.engine.internal.store.pool.Context;
import io.varve.engine.internal.store.pool.PoolDirectory;
import io.varve.engine.internal.store.pool.Waits;
import io.varve.engine.model.JobState;
import io.varve.engine.model.NodeRole;
import io.varve.image.qcow2.Qcow2Layer;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.UUID;
import java.util.concurrent.TimeUnit;
import java.util.stream.Collectors;
import org.jspecify.annotations.Nullable;

/// Finds frozen layers that another program has changed, and tells that from bit rot.
///
/// `qemu-img commit` leaves the header's seal intact, so the file's [FileStamps] select what is
/// verified. Only a checksum mismatch is a finding.
public final class OutsideChanges {
  private final Context context;
  private final PoolDirectory poolDir;
  private final FileStamps stamps;

  public OutsideChanges(Context context, PoolDirectory poolDir) {
    this.context = context;
    this.poolDir = poolDir;
    this.stamps = new FileStamps(context, poolDir);
  }

  /// Verifies the suspect layers of a chain, and refuses it if another program has changed one.
  /// Reads no data if there is no suspect. Call it without a lock on the chain's family.
  ///
  /// @throws io.varve.engine.DamagedException until that change is accepted or discarded
  public void requireNone(UUID top) throws IOException {
    for (LayerRow layer : suspects(new ChainChecksums(context, poolDir).layers(top, true))) {
      try {
        new LayerVerifier(context)
            .verify(poolDir, layer.id(), RangeSet.ALL, _ -> Waits.requireWanted());
      } catch (ChecksumFiles.Invalid e) {
        // Damaged checksums are no reason to stop the backups.
        context.warn(poolDir.file(layer) + " is not verified", e);
      }
    }
    new KnownDamage(context).requireUnmodified(poolDir, top);
  }

  /// Like [#requireNone] for a snapshot's layer, and also refuses a change that was accepted. The
  /// saved memory has cached the earlier content.
  public void requireResumable(UUID layer) throws IOException {
    requireNone(layer);
    SnapshotRow snapshot = context.read(tx -> tx.snapshotOfLayer(layer)).orElse(null);
    if (snapshot != null
        && (AcceptedChange.of(context, poolDir, snapshot.id()).isPresent()
            || isUnverifiable(stamps.actual(layer)))) {
      throw new RefusedException(
          ProblemCode.VM_REFUSED,
          "the file of @%s was changed after it was taken, so its memory cannot be resumed"
              .formatted(snapshot.name()),
          "Boot the guest from the snapshot, without its memory.");
    }
  }

  /// Records that a guest has written to a frozen layer; see [WrittenSnapshots].
  public void recordWrite(LayerRow written) throws IOException {
    boolean damaged =
        context.read(tx -> ChecksumRow.of(tx, written)).filter(ChecksumRow::isDamaged).isPresent();
    new WrittenSnapshots(context, poolDir)
        .mark(written, damaged || !suspects(List.of(written)).isEmpty());
  }

  /// Stamps the layer of a new snapshot with memory. Until it has checksums, any write by another
  /// program then invalidates that memory, because nothing can show that it was harmless.
  public void watch(UUID layer) throws IOException {
    FileStamps.Stamp stamp = stamps.actual(layer);
    context.write(tx -> stamps.put(tx, stamp));
  }

  /// True if a layer that is [#watch]ed has changed before it got checksums.
  boolean isUnverifiable(FileStamps.Stamp actual) {
    return stamps.recorded(actual.layer()).filter(old -> !old.equals(actual)).isPresent()
        && context
            .read(tx -> ChecksumRow.ROWS.in(tx, poolDir.row().id()).get(actual.layer()))
            .isEmpty();
  }

  /// The layers that have checksums, and whose files have changed since they were last verified.
  List<LayerRow> suspects(List<LayerRow> layers) throws IOException {
    Map<UUID, FileStamps.Stamp> recorded =
        stamps.recorded(layers.stream().map(LayerRow::id).toList());
    Map<UUID, ChecksumRow> rows =
        context.read(tx ->
            layers.stream()
                .flatMap(layer -> ChecksumRow.of(tx, layer).stream())
                .collect(Collectors.toMap(ChecksumRow::layer, row -> row)));
    List<LayerRow> suspects = new ArrayList<>();
    for (LayerRow layer : layers) {
      ChecksumRow row = rows.get(layer.id());
      if (row != null
          && hasChanged(row, recorded.get(layer.id()), stamps.actual(layer.id()))
          && !isBeingMerged(layer)) {
        suspects.add(layer);
      }
    }
    return suspects;
  }

  /// @param recorded null if an earlier release has verified the layer
  private static boolean hasChanged(
      ChecksumRow row, FileStamps.@Nullable Stamp recorded, FileStamps.Stamp actual) {
    return recorded == null
        ? TimeUnit.NANOSECONDS.toMillis(actual.modifiedNanos()) >= row.verifiedMillis()
        : !recorded.equals(actual);
  }

  /// The job renews the stamp only if it was current when the job began.
  private boolean isBeingMerged(LayerRow layer) {
    return layer.role() == NodeRole.RETIRED
        && context.read(tx -> tx.jobsOfFamily(layer.pool(), layer.family())).stream()
            .anyMatch(job -> job.state() == JobState.RUNNING);
  }

  /// True if a finding looks like the work of a program: the image is still sound, and its seal is
  /// broken, or its file was written and differs by more than a drive's stray bytes.
  boolean explains(LayerRow layer, LayerReader reader, LayerVerifier.Finding found)
      throws IOException {
    ChecksumRow row = context.read(tx -> ChecksumRow.of(tx, layer)).orElse(null);
    // Nothing but replication may change a replica.
    if (row == null
        || found.isClean()
        || context.read(tx -> ReplicaRow.ROWS.in(tx, layer.pool()).get(layer.disk())).isPresent()) {
      return false;
    }
    try {
      ChecksumFiles files = new ChecksumFiles(poolDir);
      files.own(layer);
      Qcow2Layer image = reader.layer(layer);
      return (image.isWorkedWith() || isWritten(layer, row, reader, files, found))
          && LayerVerifier.metadata(reader, layer, image.size()) == null;
    } catch (ChecksumFiles.Invalid _) {
      // The finding is about the checksums.
      return false;
    } catch (IOException e) {
      LayerReader.requireDamage(e);
      return false;
    }
  }

  private boolean isWritten(
      LayerRow layer,
      ChecksumRow row,
      LayerReader reader,
      ChecksumFiles files,
      LayerVerifier.Finding found)
      throws IOException {
    FileStamps.Stamp actual = stamps.actual(layer.id());
    FileStamps.Stamp recorded = stamps.recorded(layer.id()).orElse(null);
    if (!hasChanged(row, recorded, actual) || (recorded == null && row.verifiedMillis() == 0)) {
      return false;
    }
    RangeSet fresh = found.damaged().without(row.damaged());
    boolean resized =
        found.problem() != null && recorded != null && recorded.size() != actual.size();
    if (resized || !fresh.without(files.recorded(layer)).isEmpty()) {
      return true;
    }
    // A copy of a pool has new times, and may have brought bit rot along.
    ByteBuffer block = ByteBuffer.allocate(Blocks.SIZE);
    for (int i = 0; i < fresh.count(); i++) {
      for (long at = fresh.start(i); at < fresh.end(i); at += Blocks.SIZE) {
        reader.read(layer, at, block);
        if (!Blocks.differInOneByte(
            Blocks.checksum(block), files.expected(layer.id(), at).checksum())) {
          return true;
        }
      }
    }
    return false;
  }
}
