// SPDX-License-Identifier: Apache-2.0
package io.varve.engine;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.varve.engine.catalog.MemoryCatalog;
import io.varve.engine.internal.host.LocalHost;
import io.varve.engine.internal.pool.Rows;
import io.varve.engine.model.DiskSpec;
import io.varve.engine.model.PoolSpec;
import io.varve.engine.model.SnapshotKindChoice;
import io.varve.engine.serve.ClientProcess;
import io.varve.engine.serve.DiskHost;
import io.varve.engine.shared.DiskOwner;
import io.varve.engine.shared.Owners;
import io.varve.engine.shared.SharedPools;
import io.varve.engine.shared.Takeovers;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.UUID;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/// A host cannot read the metadata log of a shared pool, which another host has changed.
class OutdatedRowsTest {
  @TempDir Path folder;

  private Varve host(String name) throws IOException {
    Path home = folder.resolve(name);
    Files.createDirectories(home.resolve(LocalHost.CLUSTER_FILE).getParent());
    Files.writeString(home.resolve(LocalHost.NAME_FILE), name);
    Files.writeString(home.resolve(LocalHost.CLUSTER_FILE), new UUID(1, 1).toString());
    return Varve.open(EngineConfig.of(home, new MemoryCatalog()));
  }

  @Test
  void whatIsNewIsNotReportedAsMissing() throws IOException {
    Path pool = folder.resolve("main");
    DiskAddress disk = DiskAddress.parse("main/a");
    DiskAddress newDisk = DiskAddress.parse("main/b");
    try (Varve first = host("h1");
        Varve second = host("h2")) {
      first.pools().create(PoolSpec.virtual("main", pool));
      first.disks().create("main", "a", DiskSpec.of(1 << 20));
      SharedPools.of(first).share("main");
      second.pools().rescan(pool);
      first.snapshots().create(disk, "s", SnapshotKindChoice.AUTO);
      first.disks().create("main", "b", DiskSpec.of(1 << 20));
      DiskHost.of(first)
          .open(disk, new DiskHost.Claim("serve:/s", "nbd", ClientProcess.UNKNOWN))
          .close();
      DiskOwner owner = Owners.of(first).of(disk);
      Path away = Files.move(pool.resolve(Rows.FILE_NAME), folder.resolve("away"));

      assertThatThrownBy(() -> second.snapshots().show(disk.at("s")))
          .isInstanceOf(DamagedException.class);
      assertThatThrownBy(() -> second.disks().show(newDisk)).isInstanceOf(DamagedException.class);
      assertThatThrownBy(() -> Takeovers.of(second).ownedBy(owner.pool(), owner.host().id()))
          .isInstanceOf(DamagedException.class);
      assertThat(second.disks().show(disk).name()).isEqualTo("a");

      Files.move(away, pool.resolve(Rows.FILE_NAME));
      assertThat(second.snapshots().show(disk.at("s")).name()).isEqualTo("s");
      assertThatThrownBy(() -> second.snapshots().show(disk.at("t")))
          .isInstanceOf(NotFoundException.class);
    }
  }
}
