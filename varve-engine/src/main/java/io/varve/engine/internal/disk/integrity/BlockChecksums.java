// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.disk.integrity;

import io.varve.engine.internal.disk.space.RangeSet;
import java.nio.ByteBuffer;
import java.util.Arrays;
import java.util.List;
import java.util.Objects;
import java.util.UUID;
import org.jspecify.annotations.Nullable;

/// The checksums of the blocks in which a layer differs from its base. Immutable. The format is in
/// docs/format/checksums.md.
final class BlockChecksums {
  private static final long MAGIC = 0x5641525653554d31L;
  static final int HEADER = 60;

  /// The encoding is one array, which is enough for nearly 32 TiB of data.
  static final int MAX_BYTES = Integer.MAX_VALUE - 8;

  private static final int RUN = 17;
  private static final UUID NONE = new UUID(0, 0);

  /// @param base whose checksums apply to all other blocks; that layer may be merged away
  /// @param size of the disk, in bytes; everything beyond it reads as zeros
  record Header(UUID layer, @Nullable UUID base, long size) {}

  private final Header header;

  /// The guest offsets at which the runs start and end.
  private final long[] starts;

  private final long[] ends;

  /// The position of each run's first checksum in `checksums`, or -1 for a run of zeros.
  private final int[] firsts;

  private final int[] checksums;

  private BlockChecksums(Header header, long[] starts, long[] ends, int[] firsts, int[] checksums) {
    this.header = header;
    this.starts = starts;
    this.ends = ends;
    this.firsts = firsts;
    this.checksums = checksums;
  }

  /// The same checksums for a layer that has got another ID.
  BlockChecksums withIds(UUID layer, @Nullable UUID base) {
    return new BlockChecksums(
        new Header(layer, base, header.size), starts, ends, firsts, checksums);
  }

  Header header() {
    return header;
  }

  RangeSet recorded() {
    RangeSet.Builder ranges = new RangeSet.Builder();
    for (int run = 0; run < starts.length; run++) {
      ranges.add(starts[run], ends[run]);
    }
    return ranges.build();
  }

  /// Without the blocks that these ranges overlap.
  BlockChecksums without(RangeSet ranges) {
    RangeSet kept = recorded().without(ranges.roundedOut(Blocks.SIZE));
    Builder builder = new Builder();
    for (int i = 0; i < kept.count(); i++) {
      for (long at = kept.start(i), end; at < kept.end(i); at = end) {
        Entry entry = at(at);
        end = Math.min(entry.end(), kept.end(i));
        builder.add(at, end, Objects.requireNonNull(entry.checksum()));
      }
    }
    return builder.build(header);
  }

  /// The longest encoding for a disk of this size.
  static long maxBytes(long size) {
    return Math.min(MAX_BYTES, HEADER + 4 + (size / Blocks.SIZE + 1) * (RUN + 4));
  }

  long dataBytes() {
    return (long) checksums.length * Blocks.SIZE;
  }

  /// The checksum entry for a block.
  ///
  /// @param checksum null if none is recorded
  /// @param end the end of the range that the entry covers; beyond the block only for zeros and for
  ///   gaps
  record Entry(@Nullable Integer checksum, long end) {}

  Entry at(long offset) {
    long size = Blocks.roundUp(header.size);
    if (offset >= size) {
      return new Entry(Blocks.ZERO_CHECKSUM, Long.MAX_VALUE);
    }
    int found = Arrays.binarySearch(ends, offset);
    int run = found < 0 ? -found - 1 : found + 1;
    if (run == starts.length || offset < starts[run]) {
      return new Entry(null, run == starts.length ? size : starts[run]);
    }
    return firsts[run] < 0
        ? new Entry(Blocks.ZERO_CHECKSUM, ends[run])
        : new Entry(
            checksums[firsts[run] + (int) ((offset - starts[run]) / Blocks.SIZE)],
            offset + Blocks.SIZE);
  }

  /// Takes blocks in ascending order.
  static final class Builder {
    private long[] starts = new long[16];
    private long[] ends = new long[16];
    private int[] firsts = new int[16];
    private int[] checksums = new int[16];
    private int runs;
    private int count;

    /// @param end more than one block after `start` only for zeros
    void add(long start, long end, int checksum) {
      boolean zeros = checksum == Blocks.ZERO_CHECKSUM;
      if (runs == 0 || ends[runs - 1] != start || zeros != (firsts[runs - 1] < 0)) {
        if (runs == starts.length) {
          starts = Arrays.copyOf(starts, 2 * runs);
          ends = Arrays.copyOf(ends, 2 * runs);
          firsts = Arrays.copyOf(firsts, 2 * runs);
        }
        starts[runs] = start;
        firsts[runs++] = zeros ? -1 : count;
      }
      ends[runs - 1] = end;
      if (!zeros) {
        if (count == checksums.length) {
          checksums = Arrays.copyOf(checksums, 2 * count);
        }
        checksums[count++] = checksum;
      }
    }

    /// For a transfer, which names no layer.
    BlockChecksums build(long size) {
      return build(new Header(NONE, null, size));
    }

    BlockChecksums build(Header header) {
      return new BlockChecksums(
          header,
          Arrays.copyOf(starts, runs),
          Arrays.copyOf(ends, runs),
          Arrays.copyOf(firsts, runs),
          Arrays.copyOf(checksums, count));
    }
  }

  byte[] encode() {
    ByteBuffer out =
        ByteBuffer.allocate(
            Math.toIntExact(HEADER + (long) starts.length * RUN + 4L * checksums.length + 4));
    out.putLong(MAGIC);
    UUID base = header.base == null ? NONE : header.base;
    for (UUID id : List.of(header.layer, base)) {
      out.putLong(id.getMostSignificantBits()).putLong(id.getLeastSignificantBits());
    }
    out.putLong(header.size).putLong(starts.length);
    out.putInt(Blocks.checksum(out.slice(0, out.position())));
    for (int run = 0; run < starts.length; run++) {
      long blocks = (ends[run] - starts[run]) / Blocks.SIZE;
      out.putLong(starts[run] / Blocks.SIZE).putLong(blocks).put((byte) (firsts[run] < 0 ? 0 : 1));
      for (int i = 0; firsts[run] >= 0 && i < blocks; i++) {
        out.putInt(checksums[firsts[run] + i]);
      }
    }
    return out.putInt(Blocks.checksum(out.slice(0, out.position()))).array();
  }

  /// @throws IllegalArgumentException if it is damaged
  static Header decodeHeader(ByteBuffer in) {
    require(in.limit() >= HEADER && isSealed(in, HEADER) && in.getLong(0) == MAGIC);
    UUID base = new UUID(in.getLong(24), in.getLong(32));
    long size = in.getLong(40);
    require(size >= 0 && size <= Long.MAX_VALUE / 2);
    return new Header(
        new UUID(in.getLong(8), in.getLong(16)), base.equals(NONE) ? null : base, size);
  }

  /// @throws IllegalArgumentException if it is damaged
  static BlockChecksums decode(ByteBuffer in) {
    Header header = decodeHeader(in);
    require(in.limit() >= HEADER + 4 && isSealed(in, in.limit()));
    ByteBuffer body = in.slice(HEADER, in.limit() - HEADER - 4);
    long total = Blocks.roundUp(header.size) / Blocks.SIZE;
    Builder builder = new Builder();
    long previous = 0;
    for (long run = in.getLong(48); run > 0; run--) {
      require(body.remaining() >= RUN);
      long first = body.getLong();
      long blocks = body.getLong();
      boolean zeros = body.get() == 0;
      require(first >= previous && blocks > 0 && blocks <= total - first);
      require(zeros || blocks <= body.remaining() / 4);
      previous = first + blocks;
      if (zeros) {
        builder.add(first * Blocks.SIZE, previous * Blocks.SIZE, Blocks.ZERO_CHECKSUM);
      }
      for (long block = first; !zeros && block < previous; block++) {
        builder.add(block * Blocks.SIZE, (block + 1) * Blocks.SIZE, body.getInt());
      }
    }
    require(!body.hasRemaining());
    return builder.build(header);
  }

  private static boolean isSealed(ByteBuffer in, int length) {
    return Blocks.checksum(in.slice(0, length - 4)) == in.getInt(length - 4);
  }

  private static void require(boolean valid) {
    if (!valid) {
      throw new IllegalArgumentException("not a valid checksum file");
    }
  }
}
