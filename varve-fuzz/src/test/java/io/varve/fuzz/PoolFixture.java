// SPDX-License-Identifier: Apache-2.0
package io.varve.fuzz;

import io.varve.engine.DiskAddress;
import io.varve.engine.EngineConfig;
import io.varve.engine.ProgressListener;
import io.varve.engine.Varve;
import io.varve.engine.catalog.Catalog;
import io.varve.engine.catalog.CatalogTx;
import io.varve.engine.catalog.PoolRow;
import io.varve.engine.internal.store.metadata.MemoryCatalog;
import io.varve.engine.model.DiskSpec;
import io.varve.engine.model.PoolSpec;
import io.varve.engine.model.SnapshotKindChoice;
import java.io.ByteArrayInputStream;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.attribute.PosixFilePermission;
import java.time.Duration;
import java.time.Instant;
import java.time.ZoneOffset;
import java.util.ArrayList;
import java.util.List;
import java.util.Random;
import java.util.Set;
import java.util.UUID;
import java.util.concurrent.CancellationException;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.concurrent.atomic.AtomicLong;
import java.util.function.Consumer;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;

/// A pool and its home, which are restored before each input. Ids and times are the same in every
/// process, so that a stored corpus keeps referring to them.
public final class PoolFixture {
  public static final String POOL = "p";
  public static final DiskAddress DISK = DiskAddress.disk(POOL, "disk");

  /// Cancels an operation that is long only because its disk is huge.
  private static final int MAX_PROGRESS_REPORTS = 500;

  private static final Instant START = Instant.parse("2026-01-01T00:00:00Z");

  /// @param content null for a directory
  private record Saved(Path path, Set<PosixFilePermission> mode, byte @Nullable [] content) {}

  private final Path root;
  private final List<Saved> saved = new ArrayList<>();
  private final List<PoolRow> pools;

  /// @param content fills the new pool
  public PoolFixture(Sandbox sandbox, String name, Consumer<Varve> content) throws IOException {
    root = sandbox.directory(name);
    Files.createDirectory(root.resolve("home"));
    MemoryCatalog catalog = new MemoryCatalog();
    try (Varve varve = open(catalog, name, START)) {
      varve.pools().create(PoolSpec.virtual(POOL, directory()));
      content.accept(varve);
    }
    pools = catalog.inTransaction(CatalogTx::pools);
    try (Stream<Path> files = Files.walk(root)) {
      for (Path file : files.skip(1).toList()) {
        byte[] bytes = Files.isDirectory(file) ? null : Files.readAllBytes(file);
        saved.add(new Saved(file, Files.getPosixFilePermissions(file), bytes));
      }
    }
  }

  /// Creates [#DISK] with the snapshots `a` and `b`. Small clusters keep its transfers short.
  public static void addDisk(Varve varve) {
    varve
        .disks()
        .create(POOL, DISK.disk(), DiskSpec.of(1 << 18).withClusterSize(512).withExtendedL2(false));
    varve.data().write(DISK, 0, new ByteArrayInputStream(new byte[] {1}), 1);
    varve.snapshots().create(DISK, "a", SnapshotKindChoice.STORAGE);
    varve.data().zero(DISK, 0, 512);
    varve.data().write(DISK, 70_000, new ByteArrayInputStream(new byte[] {2}), 1);
    varve.snapshots().create(DISK, "b", SnapshotKindChoice.STORAGE);
  }

  public Path directory() {
    return root.resolve("pool");
  }

  public Path home() {
    return root.resolve("home");
  }

  public UUID id() {
    return pools.getFirst().id();
  }

  /// Restores the files, and opens an engine that has not read them yet.
  public Varve restore() throws IOException {
    Sandbox.empty(root);
    for (Saved file : saved) {
      if (file.content == null) {
        Files.createDirectory(file.path);
      } else {
        Files.write(file.path, file.content);
      }
      Files.setPosixFilePermissions(file.path, file.mode);
    }
    MemoryCatalog catalog = new MemoryCatalog();
    catalog.inTransaction(tx -> {
      pools.forEach(tx::insert);
      return true;
    });
    return open(catalog, root.getFileName() + " again", START.plusSeconds(3600));
  }

  private Varve open(Catalog catalog, String seed, Instant start) {
    Random random = new Random(seed.hashCode());
    AtomicLong ticks = new AtomicLong();
    ProgressListener listener =
        new ProgressListener() {
          private final AtomicInteger reports = new AtomicInteger();

          @Override
          public void progress(String phase, long done, long total) {
            if (reports.incrementAndGet() > MAX_PROGRESS_REPORTS) {
              throw new CancellationException();
            }
          }

          @Override
          public void warning(String message) {
            Trial.requireNoInternalError(message);
          }
        };
    return Varve.open(
        EngineConfig.of(home(), catalog)
            .withClock(() -> start.plusMillis(ticks.incrementAndGet()))
            .withZone(ZoneOffset.UTC)
            .withIds(() -> new UUID(random.nextLong(), random.nextLong()))
            .withLockWait(Duration.ofMillis(1))
            .withProgress(listener));
  }
}
