// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.disk.integrity;

import io.varve.engine.DamagedException;
import io.varve.engine.ProblemCode;
import io.varve.engine.internal.disk.space.RangeSet;
import io.varve.engine.internal.store.pool.Context;
import io.varve.engine.internal.store.pool.PoolDirectory;
import io.varve.image.chain.Chain;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.util.UUID;
import org.jspecify.annotations.Nullable;

/// Compares a received layer with the checksums of its source, and stores them. For one thread.
public final class IncomingChecksums {
  private final Context context;
  private final PoolDirectory poolDir;
  private final @Nullable UUID parent;
  private final String name;
  private final BlockChecksums.Builder written = new BlockChecksums.Builder();
  private @Nullable BlockChecksums accepted;

  /// @param parent the layer that it is backed by, or null
  /// @param name the snapshot's address
  public IncomingChecksums(
      Context context, PoolDirectory poolDir, @Nullable UUID parent, String name) {
    this.context = context;
    this.poolDir = poolDir;
    this.parent = parent;
    this.name = name;
  }

  /// The most that the checksums of a disk of this size can take.
  public static long maxBytes(long size) {
    return BlockChecksums.maxBytes(size);
  }

  /// Takes the next range that is written. Keeps the buffer's position.
  public void data(long start, ByteBuffer bytes) {
    for (long at = Blocks.roundUp(start);
        at + Blocks.SIZE <= start + bytes.remaining();
        at += Blocks.SIZE) {
      written.add(
          at,
          at + Blocks.SIZE,
          Blocks.checksum(bytes.slice(bytes.position() + (int) (at - start), Blocks.SIZE)));
    }
  }

  /// Reads the blocks that [#data] has not seen whole: those of an earlier attempt, and those that
  /// are partly in a backing layer.
  ///
  /// @param encoded from [OutgoingChecksums#finish]; null if the source has sent none
  /// @param resumed the offset at which this attempt began
  /// @throws DamagedException if a block differs
  public void verify(Chain chain, byte @Nullable [] encoded, long resumed) throws IOException {
    VerifiedChain stored = new VerifiedChain(context, poolDir, null, chain, name);
    BlockChecksums seen = written.build(chain.size());
    BlockChecksums wanted = encoded == null ? seen : decode(encoded, chain.size());
    for (long at = 0; at < chain.size(); ) {
      BlockChecksums.Entry expected = wanted.at(at);
      if (expected.checksum() == null) {
        at = expected.end();
        continue;
      }
      BlockChecksums.Entry own = seen.at(at);
      long end = Math.min(own.end(), expected.end());
      ChecksumFiles.Expected found =
          own.checksum() == null
              ? stored.actual(at, end)
              : new ChecksumFiles.Expected(own.checksum(), end);
      if (found.checksum() != expected.checksum()) {
        throw mismatch(at, own.checksum() != null || at < resumed);
      }
      at = found.end();
    }
    accepted = wanted;
  }

  private BlockChecksums decode(byte[] encoded, long size) {
    try {
      BlockChecksums checksums = BlockChecksums.decode(ByteBuffer.wrap(encoded));
      if (checksums.header().size() != size) {
        throw new IllegalArgumentException("they are for another size");
      }
      return checksums;
    } catch (IllegalArgumentException e) {
      throw new DamagedException(
          ProblemCode.DAMAGED_STREAM,
          "the peer sent invalid checksums for " + name,
          "Try again.",
          e);
    }
  }

  private DamagedException mismatch(long block, boolean inTransfer) {
    String reason =
        "the block at offset %d of %s does not match the checksum of its source"
            .formatted(block, name);
    if (inTransfer || parent == null) {
      return new DamagedException(
          ProblemCode.DAMAGED_STREAM,
          reason,
          "Try again; the snapshot is transferred from its start.");
    }
    return new ChainChecksums(context, poolDir)
        .recordDamage(
            parent,
            RangeSet.of(block, block + Blocks.SIZE),
            new DamagedException(
                ProblemCode.CORRUPT_IMAGE,
                reason + ", because the two copies of its base differ",
                "Run 'varve replica verify' for the disk on the VM host; it prints the repair"
                    + " command."));
  }

  /// Call it once the snapshot exists.
  public void store(UUID layer, UUID snapshot, UUID origin) {
    new ChainChecksums(context, poolDir).complete(layer, accepted);
    context.write(
        tx -> OriginRow.ROWS.in(tx, poolDir.row().id()).put(new OriginRow(snapshot, origin)));
  }
}
