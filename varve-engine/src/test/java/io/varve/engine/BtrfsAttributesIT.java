// SPDX-License-Identifier: Apache-2.0
package io.varve.engine;

import static io.varve.engine.TestBed.MIB;
import static io.varve.engine.TestBed.POOL;
import static io.varve.engine.TestBed.at;
import static org.assertj.core.api.Assertions.assertThat;

import io.varve.engine.model.SnapshotKindChoice;
import io.varve.image.LayerFormat;
import io.varve.testkit.ScratchFileSystem;
import io.varve.testkit.ToolRun;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

/// New layers keep the Btrfs attributes of the image, although the pool's directory has none.
@Tag("interop")
@Tag("slow")
final class BtrfsAttributesIT {
  @TempDir Path root;

  @ParameterizedTest
  @ValueSource(strings = {"C", "c", "m"})
  void everyNewLayerHasThem(String attribute) throws IOException {
    try (ScratchFileSystem btrfs = ScratchFileSystem.btrfs(root);
        TestBed bed = new TestBed(btrfs.root()).withPool()) {
      Path image = Files.createFile(btrfs.root().resolve("image.qcow2"));
      run("chattr", "+" + attribute, image.toString());
      run("qemu-img", "create", "-f", "qcow2", image.toString(), "8M");

      bed.varve.disks().importImage(POOL, "d", image, LayerFormat.QCOW2);
      bed.write("d", 0, 1, MIB);
      bed.varve.snapshots().create(at("d"), "s", SnapshotKindChoice.STORAGE);
      bed.varve.clones().fast(at("d@s"), "fast");
      bed.varve.clones().full(at("d@s"), "full", null);
      bed.write("d", 0, 2, MIB);
      bed.varve.snapshots().create(at("d"), "t", SnapshotKindChoice.STORAGE);
      bed.varve.snapshots().revertAndDiscard(at("d@s"));

      List<Path> layers = bed.layerFiles();
      assertThat(layers).hasSize(5);
      for (Path layer : layers) {
        assertThat(attributes(layer)).isEqualTo(attribute);
      }
      bed.withDisk("other", MIB);
      assertThat(attributes(bed.varve.disks().path(at("other")))).isEmpty();
    }
  }

  private static String attributes(Path file) throws IOException {
    return run("lsattr", file.toString()).split(" ", 2)[0].replace("-", "");
  }

  private static String run(String... command) throws IOException {
    return ToolRun.of(List.of(command)).ok().out();
  }
}
