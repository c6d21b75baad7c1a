// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.admin.cluster;

import static org.assertj.core.api.Assertions.assertThat;

import io.varve.engine.DiskAddress;
import io.varve.engine.internal.admin.cluster.SentinelLocks.OpenDisk;
import io.varve.engine.internal.store.pool.PoolLocks;
import io.varve.ffi.Fd;
import io.varve.image.storage.FileAccess;
import io.varve.image.storage.FileStorage;
import io.varve.image.storage.LockMode;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.HashSet;
import java.util.List;
import java.util.Set;
import java.util.UUID;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/// The revocation is simulated. `NfsOutagesIT` causes a real one.
class SentinelLocksTest {
  private static final DiskAddress DISK = DiskAddress.parse("main/a");

  @TempDir Path pool;
  private final List<OpenDisk> owned = new ArrayList<>();
  private final Set<Fd> tested = new HashSet<>();
  private final Set<Fd> revoked = new HashSet<>();
  private final SentinelLocks monitor =
      new SentinelLocks(
          () -> owned,
          sentinel -> {
            tested.add(sentinel);
            return !revoked.contains(sentinel);
          });

  @BeforeEach
  void own() throws IOException {
    Files.createFile(pool.resolve(PoolLocks.LOCK_FILE));
    owned.add(new OpenDisk(new UUID(1, 1), DISK, pool, Files.createFile(pool.resolve("layer"))));
  }

  @AfterEach
  void close() throws IOException {
    monitor.close();
  }

  private FileStorage open() throws IOException {
    return FileStorage.open(pool.resolve("layer"), FileAccess.READ_WRITE, LockMode.WRITER);
  }

  @Test
  void aLossIsAnnouncedOnceAndListedUntilTheDiskIsClosed() throws IOException {
    try (FileStorage _ = open()) {
      assertThat(monitor.check()).isEmpty();
      revoked.addAll(tested);

      assertThat(monitor.check()).containsExactly(DISK);
      assertThat(monitor.check()).isEmpty();
      assertThat(monitor.failedDisks()).containsExactly(DISK);
    }
    assertThat(monitor.check()).isEmpty();
    assertThat(monitor.failedDisks()).isEmpty();

    try (FileStorage _ = open()) {
      assertThat(monitor.check()).as("after a restart").isEmpty();
      revoked.addAll(tested);
      assertThat(monitor.check()).as("a second loss").containsExactly(DISK);
    }
  }

  @Test
  void aDiskThatWasTakenOverIsNoLongerListed() throws IOException {
    try (FileStorage _ = open()) {
      assertThat(monitor.check()).isEmpty();
      revoked.addAll(tested);
      assertThat(monitor.check()).containsExactly(DISK);
      owned.clear();

      assertThat(monitor.check()).isEmpty();
      assertThat(monitor.failedDisks()).isEmpty();
    }
  }
}
