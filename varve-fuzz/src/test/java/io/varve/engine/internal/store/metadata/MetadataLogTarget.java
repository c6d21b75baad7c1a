// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.store.metadata;

import static java.nio.charset.StandardCharsets.ISO_8859_1;
import static java.nio.charset.StandardCharsets.UTF_8;

import io.varve.engine.DiskAddress;
import io.varve.engine.Varve;
import io.varve.engine.model.DoctorSpec;
import io.varve.fuzz.Checksums;
import io.varve.fuzz.FuzzTarget;
import io.varve.fuzz.PoolFixture;
import io.varve.fuzz.Sandbox;
import io.varve.fuzz.Seed;
import io.varve.fuzz.Trial;
import io.varve.image.storage.FileKey;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.time.Instant;
import java.util.HexFormat;
import java.util.List;

/// The metadata log of a pool. It is decoded and encoded again, and then an engine lists it.
public final class MetadataLogTarget implements FuzzTarget {
  private final PoolFixture pool;
  private final Path log;
  private final LogFormat format;

  public MetadataLogTarget(Sandbox sandbox) throws IOException {
    pool = new PoolFixture(sandbox, "target", MetadataLogTarget::addRows);
    log = pool.directory().resolve("varve-books");
    format = new LogFormat(log, pool.id());
  }

  private static void addRows(Varve varve) {
    DiskAddress disk = PoolFixture.DISK;
    PoolFixture.addDisk(varve);
    varve.pools().addHost(PoolFixture.POOL, "host");
    varve.snapshots().hold(disk.at("a"), "holder", "a reason");
    varve.schedules().describe(disk.at("a"), "a description");
    varve.schedules().expire(disk.at("a"), Instant.parse("2030-01-01T00:00:00Z"));
    varve.copies().follow(disk.toString(), "there:p", true);
    varve.clones().fast(disk.at("a"), "clone");
    varve.clones().flatten(DiskAddress.disk(PoolFixture.POOL, "clone"));
    varve.snapshots().delete(List.of(disk.at("b")), Duration.ofDays(1));
  }

  @Override
  public List<Seed> seeds() throws IOException {
    pool.restore().close();
    byte[] appended = Files.readAllBytes(log);
    LogState state = format.decode(null, chunk(appended), _ -> {});
    byte[] compacted = format.whole(state.tables(), state.format(), state.last().number()).bytes();
    return List.of(Seed.valid("appended", appended), Seed.valid("compacted", compacted));
  }

  private static LogFormat.Chunk chunk(byte[] bytes) {
    return new LogFormat.Chunk(new FileKey(0, 0), 0, bytes);
  }

  @Override
  public void run(byte[] input, Trial trial) throws IOException {
    seal(input);
    format.salvage(LogState.of(new Tables()), chunk(input));
    LogState state = format.decode(null, chunk(input), _ -> {});
    byte[] compacted = format.whole(state.tables(), state.format(), 1).bytes();
    try {
      format.decode(null, chunk(compacted), _ -> {});
    } catch (DamagedLogException e) {
      throw new AssertionError("compaction would damage the log", e);
    }
    try (Varve varve = pool.restore()) {
      Sandbox.empty(pool.home().resolve("books"));
      Files.write(log, input);
      trial.attempt(() -> varve.pools().show(PoolFixture.POOL));
      trial.attempt(() -> varve.disks().list(PoolFixture.POOL));
      trial.attempt(() -> varve.snapshots().tree(PoolFixture.DISK, false));
      trial.attempt(() -> varve.snapshots().list(PoolFixture.DISK));
      trial.attempt(() -> varve.snapshots().deleted(null));
      trial.attempt(() -> varve.schedules().remarks(PoolFixture.DISK));
      trial.attempt(() -> varve.jobs().list(PoolFixture.POOL, true));
      trial.attempt(() -> varve.copies().followed());
      trial.attempt(() -> varve.upkeep().doctor(PoolFixture.POOL, DoctorSpec.LOOK));
    }
  }

  /// Repairs the checksum at the end of each commit line.
  private static void seal(byte[] input) {
    String text = new String(input, ISO_8859_1);
    int from = 0;
    for (int line = 0, end; (end = text.indexOf('\n', line)) >= 0; line = end + 1) {
      if (input[line] == '=') {
        if (end - line > 8) {
          int crc = Checksums.of(ByteBuffer.wrap(input), from, line - from);
          System.arraycopy(HexFormat.of().toHexDigits(crc).getBytes(UTF_8), 0, input, end - 8, 8);
        }
        from = end + 1;
      }
    }
  }
}
