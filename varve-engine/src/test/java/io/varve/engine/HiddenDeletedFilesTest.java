// SPDX-License-Identifier: Apache-2.0
package io.varve.engine;

import static io.varve.engine.TestBed.BLOCK;
import static io.varve.engine.TestBed.MIB;
import static io.varve.engine.TestBed.at;
import static org.assertj.core.api.Assertions.assertThat;

import io.varve.engine.model.AdoptSpec;
import io.varve.engine.model.DoctorSpec;
import io.varve.engine.model.RescanSpec;
import io.varve.engine.model.SnapshotKindChoice;
import io.varve.image.BackingReference;
import io.varve.image.qcow2.Qcow2Create;
import io.varve.image.qcow2.Qcow2CreateOptions;
import io.varve.image.storage.FileStorage;
import io.varve.image.storage.LockMode;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

/// NFS and FUSE keep a deleted file under a hidden name for as long as a process has it open.
final class HiddenDeletedFilesTest {
  @TempDir Path root;
  private TestBed bed;

  @BeforeEach
  void open() {
    bed = new TestBed(root).withPool().withDisk("d", 4 * MIB);
    bed.write("d", 0, 1, BLOCK);
    bed.varve.snapshots().create(at("d"), "s", SnapshotKindChoice.AUTO);
  }

  @AfterEach
  void close() {
    bed.close();
  }

  private void copyActiveLayerTo(String name) throws IOException {
    Path active = bed.varve.disks().show(at("d")).file();
    Files.copy(active, active.resolveSibling(name));
  }

  @ParameterizedTest
  @ValueSource(strings = {".nfs00000000001a2b3c00000001", ".fuse_hidden0000000200000001"})
  void aDeletedOverlayIsNoFindingAndKeepsNoLayer(String name) throws IOException {
    copyActiveLayerTo(name);
    Files.createFile(bed.folder.resolve(name));
    assertThat(bed.varve.upkeep().doctor("p", new DoctorSpec(false, true)).ailments()).isEmpty();
    assertThat(bed.varve.pools().rescan("p", RescanSpec.REFUSE).findings()).isEmpty();
    bed.varve.disks().delete(at("d"), true);
    bed.runJobs();
    assertThat(bed.layerFiles()).noneMatch(file -> file.toString().endsWith(".qcow2"));
  }

  @ParameterizedTest
  @ValueSource(strings = {".nfs-backup", ".nfs0001.qcow2", ".hidden"})
  void otherHiddenOverlaysAreReported(String name) throws IOException {
    copyActiveLayerTo(name);
    assertThat(bed.varve.upkeep().doctor("p", new DoctorSpec(false, true)).ailments()).isNotEmpty();
  }

  @ParameterizedTest
  @ValueSource(strings = {".nfs00000000001a2b3c00000001"})
  void aDeletedOverlayDoesNotPreventAdoption(String name) throws IOException {
    Path own = Files.createDirectory(root.resolve("own"));
    Qcow2CreateOptions options = Qcow2CreateOptions.ofSize(MIB);
    create(own.resolve("web.qcow2"), options);
    create(own.resolve(name), options.withBacking(new BackingReference("web.qcow2", "qcow2")));
    var top = new AdoptSpec.Top("web", own.resolve("web.qcow2"));
    bed.varve.upkeep().adopt(new AdoptSpec("p", List.of(top), List.of(), List.of(), false, false));
    assertThat(bed.varve.disks().show(at("web")).file()).exists();
  }

  private static void create(Path file, Qcow2CreateOptions options) throws IOException {
    try (FileStorage storage = FileStorage.create(file, LockMode.WRITER)) {
      Qcow2Create.create(storage, options);
    }
  }
}
