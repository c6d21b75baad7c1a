// SPDX-License-Identifier: Apache-2.0
package io.varve.engine;

import static io.varve.engine.TestBed.MIB;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatExceptionOfType;

import io.varve.engine.model.DiskSpec;
import io.varve.engine.model.PoolSpec;
import io.varve.engine.model.RescanSpec;
import io.varve.engine.model.SnapshotKindChoice;
import io.varve.image.BackingReference;
import io.varve.image.LayerFormat;
import io.varve.image.qcow2.Qcow2Create;
import io.varve.image.qcow2.Qcow2CreateOptions;
import io.varve.image.storage.FileStorage;
import io.varve.image.storage.LockMode;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.function.Consumer;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/// External storage is a folder of others: other programs make files there, and folders.
class SharedPlaceTest {
  @TempDir Path root;
  private Path place;
  private TestBed bed;

  @BeforeEach
  void open() throws IOException {
    place = Files.createDirectories(root.resolve("san"));
    bed = new TestBed(root);
    bed.varve.pools().create(PoolSpec.external("san", place));
  }

  @AfterEach
  void close() {
    bed.close();
  }

  @Test
  void aFileThatCameMeanwhileIsNotReplaced() throws IOException {
    Path stranger = place.resolve("x.qcow2");
    Varve slow =
        bed.again((_, step) -> {
          if (step.equals("publish")) {
            write(stranger);
          }
        });

    assertThatExceptionOfType(AlreadyExistsException.class)
        .isThrownBy(() -> slow.disks().create("san", "x", DiskSpec.of(4 * MIB)))
        .withMessageContaining("another program");
    slow.close();
    assertThat(stranger).hasContent("a stranger's");
    assertThat(TestBed.files(place)).containsExactly(stranger);
  }

  private static void write(Path file) {
    try {
      Files.writeString(file, "a stranger's");
    } catch (IOException e) {
      throw new UncheckedIOException(e);
    }
  }

  @Test
  void aRescanKeepsImagesThatAreRegisteredInFoldersBelow() throws IOException {
    DiskAddress disk = DiskAddress.disk("san", "x");
    Path made = bed.varve.disks().create("san", "x", DiskSpec.of(4 * MIB)).file();
    bed.write("san/x", 0, 2, 1);
    bed.varve.disks().unregister(disk);
    Path moved = Files.createDirectories(place.resolve("vm")).resolve("x.qcow2");
    Files.move(made, moved);
    bed.varve.disks().register("san", "x", moved);
    bed.varve.pools().rescan("san", RescanSpec.REFUSE);

    assertThat(bed.read("san/x", 0)).isEqualTo(2);
  }

  /// As libvirt leaves it: the VM goes on in an overlay, and is shut down.
  @Test
  void anImageStaysAsItIsBeneathAnOverlayOfAnotherProgram() throws IOException {
    Path image = bed.varve.disks().create("san", "x", DiskSpec.of(4 * MIB)).file();
    DiskAddress disk = DiskAddress.disk("san", "x");
    bed.varve.snapshots().create(disk, "s", SnapshotKindChoice.AUTO);
    bed.write("san/x", 0, 2, 1);
    Path overlay = place.resolve("x.snap1");
    for (String name : List.of(image.toString(), "x.qcow2", "file:" + image)) {
      try (FileStorage storage = FileStorage.create(overlay, LockMode.WRITER)) {
        Qcow2Create.create(
            storage,
            Qcow2CreateOptions.ofSize(4 * MIB)
                .withBacking(new BackingReference(name, LayerFormat.QCOW2.id())));
      }
      List<Consumer<Varve>> verbs =
          List.of(
              varve -> varve.snapshots().revertAndDiscard(disk.at("s")),
              varve -> varve.disks().delete(disk, true));
      for (Consumer<Varve> verb : verbs) {
        assertThatExceptionOfType(BusyException.class)
            .isThrownBy(() -> verb.accept(bed.varve))
            .withMessageContaining("x.snap1 is an overlay of");
      }
      assertThat(bed.read("san/x", 0)).isEqualTo(2);
      Files.delete(overlay);
    }
    bed.varve.snapshots().revertAndDiscard(disk.at("s"));
    assertThat(bed.read("san/x", 0)).isZero();
    bed.varve.disks().delete(disk, true);
    assertThat(image).doesNotExist();
  }
}
