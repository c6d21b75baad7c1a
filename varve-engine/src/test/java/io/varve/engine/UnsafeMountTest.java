// SPDX-License-Identifier: Apache-2.0
package io.varve.engine;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.varve.engine.internal.store.host.LocalHost;
import io.varve.engine.internal.store.metadata.MemoryCatalog;
import io.varve.engine.model.DiskSpec;
import io.varve.engine.model.PoolSpec;
import io.varve.engine.model.RescanSpec;
import io.varve.engine.model.SnapshotKindChoice;
import io.varve.testkit.ScratchFileSystem;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/// Two hosts on a FUSE mount, which is not known to be safe for sharing.
class UnsafeMountTest {
  private static final DiskSpec SPEC = DiskSpec.of(1 << 20);
  private static final DiskAddress DISK = DiskAddress.parse("main/a");

  @TempDir Path folder;
  private final List<String> warnings = new ArrayList<>();

  private Varve host(String name) throws IOException {
    Path home = Files.createDirectories(folder.resolve(name));
    Files.writeString(home.resolve(LocalHost.NAME_FILE), name);
    ProgressListener listener =
        new ProgressListener() {
          @Override
          public void progress(String phase, long doneBytes, long totalBytes) {}

          @Override
          public void warning(String message) {
            warnings.add(message);
          }
        };
    return Varve.open(EngineConfig.of(home, new MemoryCatalog()).withProgress(listener));
  }

  @Test
  void theSecondHostOnlyReadsUntilTheFirstIsRemoved() throws IOException {
    try (ScratchFileSystem fuse = ScratchFileSystem.fuse(folder);
        Varve first = host("h1");
        Varve second = host("h2")) {
      Path root = fuse.root().resolve("main");
      first.pools().create(PoolSpec.virtual("main", root));
      second.pools().rescan(root);
      assertThat(warnings).singleElement().asString().contains("only read", "h1");
      assertThatThrownBy(() -> second.disks().create("main", "b", SPEC))
          .isInstanceOf(RefusedException.class);

      first.disks().create("main", "a", SPEC);
      first.snapshots().create(DISK, "one", SnapshotKindChoice.AUTO);
      byte[] log = Files.readAllBytes(root.resolve("varve-books"));
      for (Runnable change :
          List.<Runnable>of(
              () -> second.snapshots().create(DISK, "two", SnapshotKindChoice.AUTO),
              () -> second.snapshots().hold(DISK.at("one"), "ann", ""),
              () -> second.data().open(DISK, true),
              () -> second.pools().addHost("main", "h2"),
              () -> second.pools().rescan("main", RescanSpec.REFUSE))) {
        assertThatThrownBy(change::run)
            .isInstanceOf(RefusedException.class)
            .hasMessageContaining("varve pool remove-host main h1");
      }
      assertThat(second.snapshots().show(DISK.at("one")).name()).isEqualTo("one");
      second.data().open(DISK.at("one"), false).close();
      assertThat(root.resolve("varve-books")).hasBinaryContent(log);

      second.pools().removeHost("main", "h1");
      second.snapshots().create(DISK, "two", SnapshotKindChoice.AUTO);
      assertThatThrownBy(() -> first.disks().create("main", "c", SPEC))
          .hasMessageContaining("host h2");
    }
  }
}
