// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.disk.integrity;

import io.varve.engine.Varve;
import io.varve.engine.integrity.ScrubSpec;
import io.varve.engine.internal.disk.space.RangeSet;
import io.varve.engine.internal.store.pool.PoolDirectory;
import io.varve.engine.internal.store.pool.Problems;
import io.varve.engine.replica.ReplicaDisk;
import io.varve.engine.replica.ReplicaReader;
import io.varve.engine.replica.SnapshotChanges;
import io.varve.engine.view.Internals;
import io.varve.fuzz.Checksums;
import io.varve.fuzz.Discarding;
import io.varve.fuzz.FuzzTarget;
import io.varve.fuzz.PoolFixture;
import io.varve.fuzz.Sandbox;
import io.varve.fuzz.Seed;
import io.varve.fuzz.Trial;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.stream.Stream;

/// A checksum file. It is decoded and encoded again, and then its pool is scrubbed.
public final class ChecksumsTarget implements FuzzTarget {
  private final PoolFixture pool;
  private final Path directory;
  private final List<Path> files;

  public ChecksumsTarget(Sandbox sandbox) throws IOException {
    pool =
        new PoolFixture(
            sandbox,
            "target",
            varve -> {
              PoolFixture.addDisk(varve);
              Internals.of(varve).integrity().update(ScrubSpec.of(PoolFixture.POOL));
            });
    directory = pool.directory().resolve(PoolDirectory.CHECKSUMS);
    try (Stream<Path> stored = Files.list(directory)) {
      files = stored.sorted().toList();
    }
  }

  @Override
  public List<Seed> seeds() throws IOException {
    List<Seed> seeds = new ArrayList<>();
    for (Path file : files) {
      seeds.add(Seed.valid("layer-" + seeds.size(), Files.readAllBytes(file)));
    }
    return seeds;
  }

  /// Repairs the checksums of the header and of the whole file.
  public static void seal(ByteBuffer file) {
    if (file.limit() >= BlockChecksums.HEADER + 4) {
      Checksums.seal(file, 0, BlockChecksums.HEADER - 4);
      Checksums.seal(file, 0, file.limit() - 4);
    }
  }

  @Override
  public void run(byte[] input, Trial trial) throws IOException {
    seal(ByteBuffer.wrap(input));
    BlockChecksums checksums;
    try {
      checksums = BlockChecksums.decode(ByteBuffer.wrap(input));
    } catch (IllegalArgumentException e) {
      trial.refused(e.toString());
      return;
    }
    BlockChecksums.decode(ByteBuffer.wrap(checksums.without(RangeSet.of(0, 1)).encode()));
    Path file = directory.resolve(checksums.header().layer().toString());
    if (!files.contains(file)) {
      trial.refused("the pool has no such layer");
      return;
    }
    try (Varve varve = pool.restore()) {
      Files.write(file, input);
      trial.attempt(() -> transfer(varve));
      Internals.of(varve).integrity().scrub(ScrubSpec.of(PoolFixture.POOL));
    }
  }

  /// A transfer compares the checksums of both of its snapshots.
  private static void transfer(Varve varve) {
    try (ReplicaReader reader = Internals.of(varve).replicas().openOriginals(PoolFixture.POOL)) {
      ReplicaDisk disk = reader.list().disks().getFirst();
      try (SnapshotChanges changes =
          reader.changes(disk.name(), disk.snapshots().getFirst().id(), disk.current())) {
        changes.transfer(0, new Discarding());
      } catch (IOException e) {
        throw Problems.of(e);
      }
    }
  }
}
