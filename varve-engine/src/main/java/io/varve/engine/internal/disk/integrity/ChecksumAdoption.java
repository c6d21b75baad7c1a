// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.disk.integrity;

import io.varve.engine.BusyException;
import io.varve.engine.ProblemCode;
import io.varve.engine.catalog.LayerRow;
import io.varve.engine.internal.disk.space.RangeSet;
import io.varve.engine.internal.store.pool.Context;
import io.varve.engine.internal.store.pool.PoolDirectory;
import io.varve.engine.internal.store.pool.PoolLocks;
import io.varve.engine.internal.store.pool.Waits;
import io.varve.engine.replica.SnapshotContent;
import io.varve.image.storage.internal.Zeros;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.util.Objects;
import java.util.UUID;

/// Replaces the checksums of a received snapshot with those of the original's data. Any block that
/// differs then counts as damage, which [LayerRepair] repairs.
record ChecksumAdoption(Context context, PoolDirectory poolDir) {

  void run(UUID layer, SnapshotContent original) throws IOException {
    LayerVerifier verifier = new LayerVerifier(context);
    try (PoolLocks.Held held = context.locks().tryJob(poolDir, ChecksumCleanup.LOCK)) {
      if (held == null) {
        throw new BusyException(
            ProblemCode.BUSY, "another process is changing the pool's checksums", "Try again.");
      }
      new ChecksumCleanup(context, poolDir).run(held.fence());
      verifier.locked(
          poolDir,
          layer,
          (_, row, _) -> {
            ChecksumFiles files = new ChecksumFiles(poolDir);
            files.write(held.fence(), checksums(files, row, original));
            return true;
          });
    }
    verifier.verify(poolDir, layer, RangeSet.ALL, _ -> Waits.requireWanted());
  }

  /// The recorded blocks, and those that differ. Backing layers keep theirs: the source may not
  /// have their snapshots any more.
  private BlockChecksums checksums(ChecksumFiles files, LayerRow layer, SnapshotContent original)
      throws IOException {
    BlockChecksums own = files.combined(layer);
    BlockChecksums wanted = read(original);
    BlockChecksums.Builder result = new BlockChecksums.Builder();
    for (long at = 0, end; at < original.size(); at = end) {
      BlockChecksums.Entry recorded = own.at(at);
      BlockChecksums.Entry right = wanted.at(at);
      ChecksumFiles.Expected expected = files.expected(layer.id(), at);
      end = Math.min(right.end(), Math.min(recorded.end(), expected.end()));
      int checksum = Objects.requireNonNullElse(right.checksum(), Blocks.ZERO_CHECKSUM);
      if (recorded.checksum() != null || checksum != expected.checksum()) {
        result.add(at, end, checksum);
      }
    }
    return result.build(new BlockChecksums.Header(layer.id(), layer.parent(), original.size()));
  }

  private static BlockChecksums read(SnapshotContent original) {
    RangeSet.Builder data = new RangeSet.Builder();
    original
        .map(0, original.size())
        .forEach(each -> data.add(each.offset(), each.offset() + each.length()));
    RangeSet blocks = data.build().roundedOut(Blocks.SIZE);
    BlockChecksums.Builder checksums = new BlockChecksums.Builder();
    ByteBuffer batch = ByteBuffer.allocate(Blocks.BATCH);
    for (int i = 0; i < blocks.count(); i++) {
      for (long at = blocks.start(i); at < blocks.end(i); ) {
        Waits.requireWanted();
        int length = (int) Math.min(Blocks.BATCH, Math.min(blocks.end(i), original.size()) - at);
        original.read(at, batch.slice(0, length));
        Zeros.fill(batch.slice(length, (int) Blocks.roundUp(length) - length));
        for (int done = 0; done < length; done += Blocks.SIZE, at += Blocks.SIZE) {
          checksums.add(at, at + Blocks.SIZE, Blocks.checksum(batch.slice(done, Blocks.SIZE)));
        }
      }
    }
    return checksums.build(original.size());
  }
}
