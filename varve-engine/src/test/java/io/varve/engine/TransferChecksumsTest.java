// SPDX-License-Identifier: Apache-2.0
package io.varve.engine;

import static io.varve.engine.TestBed.MIB;
import static io.varve.engine.TestBed.at;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatExceptionOfType;

import io.varve.engine.integrity.ScrubResult;
import io.varve.engine.integrity.ScrubSpec;
import io.varve.engine.internal.store.pool.LayerFiles;
import io.varve.engine.model.SnapshotKindChoice;
import io.varve.engine.replica.SnapshotContent;
import io.varve.engine.view.Internals;
import io.varve.image.storage.FileStorage;
import io.varve.image.storage.LockMode;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.file.Path;
import java.util.List;
import java.util.UUID;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/// Damage that no scrub has seen, on either side of a transfer of `d@one`.
class TransferChecksumsTest {
  @TempDir Path root;
  private TestBed here;
  private TestBed there;
  private ReplicaLink link;

  @BeforeEach
  void start() {
    here = new TestBed(root.resolve("here")).withPool().withDisk("d", MIB + 512);
    there = new TestBed(root.resolve("there")).withPool();
    link = new ReplicaLink(here, there);
    here.write("d", 0, 1, (1 << 20) + 512);
    here.varve.snapshots().create(at("d"), "one", SnapshotKindChoice.AUTO);
  }

  @AfterEach
  void close() {
    here.close();
    there.close();
  }

  private static Path file(TestBed bed, String snapshot) {
    return bed.varve.snapshots().show(at(snapshot)).file();
  }

  private static void assertFails(ProblemCode code, Runnable request) {
    assertThatExceptionOfType(VarveException.class)
        .isThrownBy(request::run)
        .satisfies(e -> assertThat(e.code()).as(e.getMessage()).isEqualTo(code));
  }

  @Test
  void bothSidesHaveValidChecksumsAfterATransfer() {
    here.write("d", 70_000, 2, 200_000);
    link.send("d");

    for (TestBed bed : List.of(here, there)) {
      ScrubResult result = Internals.of(bed.varve).integrity().scrub(ScrubSpec.of("p"));
      assertThat(result.verified()).isEqualTo(2);
      assertThat(result.damage()).isEmpty();
    }
  }

  @Test
  void damagedDataIsNotSent() throws IOException {
    Internals.of(here.varve).integrity().update(ScrubSpec.of("p"));
    BitRot.inData(file(here, "d@one"), 300_000);

    assertFails(ProblemCode.CORRUPT_IMAGE, () -> link.send("d"));

    assertThat(there.varve.disks().list("p")).isEmpty();
    assertThat(Internals.of(here.varve).integrity().status("p").damage()).hasSize(1);
  }

  @Test
  void aChangeThatTheIndexHasLostIsNoticed() throws IOException {
    link.send("d");
    here.write("d", 0, 2, 1 << 16);
    here.varve.snapshots().create(at("d"), "two", SnapshotKindChoice.AUTO);
    Internals.of(here.varve).integrity().update(ScrubSpec.of("p"));
    Path layer = file(here, "d@two");
    try (FileStorage storage = LayerFiles.unfrozen(layer, LockMode.NONE)) {
      storage.write(BitRot.pointer(layer, 40), ByteBuffer.allocate(8));
    }

    assertFails(ProblemCode.CORRUPT_IMAGE, () -> link.send("d"));
  }

  @Test
  void aPartialLayerThatRotsIsTransferredAgain() throws IOException {
    assertFails(ProblemCode.IO_ERROR, () -> link.breakingAfter(600_000).send("d"));
    Path partial =
        TestBed.files(root.resolve("there/pool/receiving")).stream()
            .filter(each -> each.toString().endsWith(".qcow2"))
            .findFirst()
            .orElseThrow();
    BitRot.inData(partial, 0);

    assertFails(ProblemCode.DAMAGED_STREAM, () -> link.send("d"));
    link.send("d");

    assertThat(there.readAll("d")).isEqualTo(here.readAll("d"));
  }

  @Test
  void aDamagedReplicaIsNeitherRestoredNorReadNorBuiltOn() throws IOException {
    link.send("d");
    BitRot.inData(file(there, "d@one"), 0);
    UUID id = there.varve.snapshots().show(at("d@one")).id();

    assertFails(ProblemCode.CORRUPT_IMAGE, () -> link.restore("d", "again"));
    link.read(reader -> {
      try (SnapshotContent content = reader.open("d", id)) {
        content.read(MIB - 512, ByteBuffer.allocate(1024));
        assertFails(ProblemCode.CORRUPT_IMAGE, () -> content.read(0, ByteBuffer.allocate(512)));
        assertFails(ProblemCode.CORRUPT_IMAGE, content::verify);
        return true;
      }
    });
    here.write("d", 8192, 2, 4096);
    assertFails(ProblemCode.CORRUPT_IMAGE, () -> link.send("d"));
    here.varve.snapshots().revertAndDiscard(at("d@one"));
    assertThat(link.send("d").problem()).contains("varve replica verify");
  }
}
