// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.disk.integrity;

import io.varve.engine.DamagedException;
import io.varve.engine.catalog.LayerRow;
import io.varve.engine.internal.disk.space.RangeSet;
import io.varve.engine.internal.store.pool.Context;
import io.varve.engine.internal.store.pool.PoolDirectory;
import io.varve.image.chain.Chain;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.util.List;
import java.util.UUID;
import org.jspecify.annotations.Nullable;

/// Verifies each block of a transfer before it leaves, and collects the checksums that go with it.
/// A new snapshot gets its stored checksums from the same read. For one thread.
public final class OutgoingChecksums {
  private final Context context;
  private final Source source;
  private final ChainChecksums stored;
  private final VerifiedChain verified;
  private final BlockChecksums.Builder sent = new BlockChecksums.Builder();
  private final RangeSet scope;
  private final long resumed;
  private int range;

  /// The blocks before this offset are done.
  private long cursor;

  /// @param layers of the snapshot, the top one first; empty for a compute snapshot
  /// @param base the layers of the snapshot that the transfer starts from
  /// @param writable checksums and damage may be recorded in the pool
  public record Source(
      PoolDirectory poolDir,
      String name,
      Chain chain,
      List<UUID> layers,
      List<UUID> base,
      boolean writable) {
    private @Nullable UUID top() {
      return layers.isEmpty() ? null : layers.getFirst();
    }

    /// Looks for changes by other programs, and computes the missing checksums, except those that
    /// the transfer itself yields.
    public void prepare(Context context) throws IOException {
      if (writable && !layers.isEmpty()) {
        new OutsideChanges(context, poolDir).requireNone(layers.getFirst());
        List<UUID> below = layers.subList(1, layers.size());
        (below.equals(base) ? below : layers)
            .stream().findFirst().ifPresent(new ChainChecksums(context, poolDir)::complete);
      }
    }
  }

  /// @param ranges all of the transfer
  /// @param from the offset at which it resumes
  public OutgoingChecksums(Context context, Source source, RangeSet ranges, long from)
      throws IOException {
    this.context = context;
    this.source = source;
    this.stored = new ChainChecksums(context, source.poolDir);
    this.verified =
        new VerifiedChain(context, source.poolDir, source.top(), source.chain, source.name);
    this.resumed = from - from % Blocks.SIZE;
    if (!verified.hasRecordedSize()) {
      throw verified.damaged("its size is not the recorded one");
    }
    RangeSet disk = RangeSet.of(0, source.chain.size());
    this.scope =
        (source.base.isEmpty() ? disk : ranges.plus(recorded()).within(disk))
            .roundedOut(Blocks.SIZE);
  }

  /// The blocks in which the checksums of the two chains differ. A damaged index may omit some of
  /// them from the transfer.
  private RangeSet recorded() throws IOException {
    RangeSet blocks = RangeSet.NONE;
    if (verified.hasChecksums()) {
      ChecksumFiles files = new ChecksumFiles(source.poolDir);
      for (List<UUID> chain : List.of(source.layers, source.base)) {
        for (LayerRow layer : stored.layers(chain.getFirst(), true)) {
          try {
            if (source.layers.contains(layer.id()) != source.base.contains(layer.id())) {
              blocks = blocks.plus(files.recorded(layer));
            }
          } catch (ChecksumFiles.Invalid e) {
            context.warn("the index of " + source.name + " is not verified", e);
          }
        }
      }
    }
    return blocks;
  }

  /// Verifies the next range. Keeps the buffer's position.
  public void data(long start, ByteBuffer bytes) throws IOException {
    long end = start + bytes.remaining();
    upTo(start);
    for (long at = Blocks.roundUp(start); at + Blocks.SIZE <= end; at += Blocks.SIZE) {
      add(
          at,
          at + Blocks.SIZE,
          Blocks.checksum(bytes.slice(bytes.position() + (int) (at - start), Blocks.SIZE)));
    }
    upTo(end);
  }

  /// Verifies the blocks that start before an offset, and that [#data] has not seen whole.
  public void upTo(long offset) throws IOException {
    long limit = Blocks.roundUp(offset);
    while (range < scope.count() && Math.max(cursor, scope.start(range)) < limit) {
      long at = Math.max(cursor, scope.start(range));
      if (at >= scope.end(range)) {
        range++;
        continue;
      }
      ChecksumFiles.Expected expected = verified.expected(at);
      long end =
          Math.min(Math.min(limit, scope.end(range)), expected == null ? limit : expected.end());
      ChecksumFiles.Expected found =
          expected != null && end <= resumed ? expected : verified.actual(at, end);
      add(at, Math.min(end, found.end()), found.checksum());
    }
  }

  private void add(long start, long end, int checksum) throws IOException {
    ChecksumFiles.Expected expected = verified.expected(start);
    if (expected != null && expected.checksum() != checksum) {
      DamagedException damage = verified.mismatch(start);
      RangeSet block = RangeSet.of(start, start + Blocks.SIZE);
      throw source.writable ? stored.recordDamage(source.layers.getFirst(), block, damage) : damage;
    }
    sent.add(start, end, checksum);
    cursor = end;
  }

  /// Returns the checksums for [IncomingChecksums#verify].
  public byte[] finish() throws IOException {
    upTo(source.chain.size());
    BlockChecksums checksums = sent.build(source.chain.size());
    UUID top = source.top();
    if (top == null || verified.hasChecksums()) {
      return checksums.encode();
    }
    if (source.writable) {
      stored.complete(top, checksums);
    }
    // Intact changes may share a block with a damaged backing layer, which the replica has intact.
    return checksums.without(new KnownDamage(context).in(source.poolDir, top)).encode();
  }
}
