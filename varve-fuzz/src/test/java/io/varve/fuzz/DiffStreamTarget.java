// SPDX-License-Identifier: Apache-2.0
package io.varve.fuzz;

import io.varve.backup.store.Digests;
import io.varve.engine.DiskAddress;
import io.varve.engine.Varve;
import io.varve.engine.model.ApplySpec;
import io.varve.engine.model.DiffSpec;
import io.varve.image.diff.internal.DiffReader;
import java.io.ByteArrayInputStream;
import java.io.ByteArrayOutputStream;
import java.io.IOException;
import java.io.InputStream;
import java.nio.ByteBuffer;
import java.util.ArrayList;
import java.util.List;
import org.jspecify.annotations.Nullable;

/// A diff stream, which is applied to a pool that has the snapshot `a` of its source.
final class DiffStreamTarget implements FuzzTarget {
  private static final int DATA = 0x44415441;
  private static final int ZERO = 0x5a45524f;
  private static final int END = 0x56454e44;
  private static final int END_LENGTH = 88;

  private final List<Seed> seeds = new ArrayList<>();
  private final PoolFixture pool;

  DiffStreamTarget(Sandbox sandbox) throws IOException {
    DiskAddress a = PoolFixture.DISK.at("a");
    DiskAddress b = PoolFixture.DISK.at("b");
    DiffSpec unverified = DiffSpec.USUAL.withResultDigest(false);
    try (Varve source = new PoolFixture(sandbox, "source", PoolFixture::addDisk).restore()) {
      seeds.add(Seed.valid("whole", stream(source, null, b, unverified)));
      seeds.add(Seed.valid("changes", stream(source, a, b, unverified)));
      seeds.add(Seed.valid("digests", stream(source, a, b, DiffSpec.USUAL.withBaseDigest(true))));
      InputStream base = new ByteArrayInputStream(stream(source, null, a, DiffSpec.USUAL));
      pool =
          new PoolFixture(
              sandbox,
              "target",
              varve -> varve.diffs().apply(PoolFixture.DISK, base, ApplySpec.USUAL));
    }
  }

  private static byte[] stream(
      Varve source, @Nullable DiskAddress from, DiskAddress to, DiffSpec spec) {
    ByteArrayOutputStream out = new ByteArrayOutputStream();
    source.diffs().send(from, to, spec, out);
    return out.toByteArray();
  }

  @Override
  public List<Seed> seeds() {
    return seeds;
  }

  @Override
  public void run(byte[] input, Trial trial) throws IOException {
    seal(ByteBuffer.wrap(input));
    boolean hasBase = new DiffReader(new ByteArrayInputStream(input)).header().hasBase();
    DiskAddress disk = hasBase ? PoolFixture.DISK : DiskAddress.disk(PoolFixture.POOL, "new");
    try (Varve varve = pool.restore()) {
      varve.diffs().apply(disk, new ByteArrayInputStream(input), ApplySpec.USUAL);
      varve.snapshots().list(disk);
    }
  }

  /// Repairs the checksum of each record, and the totals and the hash in the last one.
  static void seal(ByteBuffer stream) {
    long ranges = 0;
    long data = 0;
    long zeros = 0;
    for (int at = 0; at <= stream.limit() - 12; ) {
      int type = stream.getInt(at);
      int length = stream.getInt(at + 4);
      if (length < 0 || length > stream.limit() - at - 12) {
        return;
      }
      if (type == END && length == END_LENGTH) {
        stream.putLong(at + 8, ranges).putLong(at + 16, data).putLong(at + 24, zeros);
        stream.put(at + 64, Digests.of("SHA-256", stream.slice(0, at)));
      } else if (at > 0) {
        ranges++;
        data += type == DATA ? length - 8 : 0;
        zeros += type == ZERO && length == 16 ? stream.getLong(at + 16) : 0;
      }
      Checksums.seal(stream, at, 8 + length);
      at += length + 12;
    }
  }
}
