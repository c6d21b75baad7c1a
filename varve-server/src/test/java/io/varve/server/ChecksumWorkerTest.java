// SPDX-License-Identifier: Apache-2.0
package io.varve.server;

import static org.assertj.core.api.Assertions.assertThat;

import io.varve.engine.DiskAddress;
import io.varve.engine.EngineConfig;
import io.varve.engine.Varve;
import io.varve.engine.integrity.ScrubSpec;
import io.varve.engine.internal.store.metadata.MemoryCatalog;
import io.varve.engine.model.DiskSpec;
import io.varve.engine.model.PoolSpec;
import io.varve.engine.model.SnapshotKindChoice;
import io.varve.engine.view.Internals;
import io.varve.server.runtime.PeriodicTasks;
import io.varve.server.runtime.ServerLog;
import java.io.ByteArrayInputStream;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.time.InstantSource;
import java.util.List;
import java.util.concurrent.CopyOnWriteArrayList;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;

class ChecksumWorkerTest {
  @TempDir Path root;

  @Test
  @Timeout(60)
  void aSnapshotGetsItsChecksumsWithoutACommand() throws Exception {
    List<String> log = new CopyOnWriteArrayList<>();
    Path home = Files.createDirectory(root.resolve("home"));
    try (Varve varve = Varve.open(EngineConfig.of(home, new MemoryCatalog()))) {
      varve.pools().create(PoolSpec.virtual("p", root.resolve("p")));
      varve.disks().create("p", "d", DiskSpec.of(1 << 20));
      DiskAddress disk = DiskAddress.parse("p/d");
      varve.data().write(disk, 0, new ByteArrayInputStream(new byte[] {1}), 1);
      varve.snapshots().create(disk, "s", SnapshotKindChoice.AUTO);
      assertThat(Internals.of(varve).integrity().status("p").pending()).isEqualTo(1);
      PeriodicTasks.Group tasks =
          new PeriodicTasks(new ServerLog(log::add), InstantSource.system()).group();
      ChecksumWorker.start(varve, tasks, Duration.ofMillis(10));
      try {
        ServerBed.await(() -> Internals.of(varve).integrity().status("p").pending() == 0);
      } finally {
        tasks.stopAndWait();
      }
      assertThat(Internals.of(varve).integrity().scrub(ScrubSpec.of("p")).verified()).isEqualTo(1);
      assertThat(log).isEmpty();
    }
  }
}
