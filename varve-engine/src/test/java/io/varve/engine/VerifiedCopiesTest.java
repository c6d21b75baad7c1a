// SPDX-License-Identifier: Apache-2.0
package io.varve.engine;

import static io.varve.engine.TestBed.BLOCK;
import static io.varve.engine.TestBed.MIB;
import static io.varve.engine.TestBed.at;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.varve.engine.integrity.Integrity;
import io.varve.engine.integrity.ScrubSpec;
import io.varve.engine.model.DiffSpec;
import io.varve.engine.model.ExportSpec;
import io.varve.engine.model.PoolSpec;
import io.varve.engine.model.SnapshotKindChoice;
import io.varve.engine.view.Internals;
import io.varve.engine.vm.FakeVm;
import io.varve.image.LayerFormat;
import java.io.IOException;
import java.io.OutputStream;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.stream.Stream;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.Arguments;
import org.junit.jupiter.params.provider.MethodSource;
import org.junit.jupiter.params.provider.ValueSource;

/// Copies find the damage that no scrub has recorded yet.
final class VerifiedCopiesTest {
  private static final ScrubSpec ALL = ScrubSpec.of("p");

  @TempDir Path root;
  private TestBed bed;
  private Integrity integrity;

  /// `s1` holds blocks 0 to 3, and has checksums. `s2` overwrites block 0 and a part of block 1,
  /// and has none.
  @BeforeEach
  void twoSnapshots() {
    bed = new TestBed(root);
    bed.varve.pools().create(PoolSpec.virtual("p", bed.folder).withExtendedL2(true));
    bed.withDisk("d", 4 * MIB);
    integrity = Internals.of(bed.varve).integrity();
    bed.write("d", 0, 1, 4 * BLOCK);
    bed.varve.snapshots().create(at("d"), "s1", SnapshotKindChoice.AUTO);
    integrity.update(ALL);
    bed.write("d", 0, 2, BLOCK + 4096);
    bed.varve.snapshots().create(at("d"), "s2", SnapshotKindChoice.AUTO);
  }

  @AfterEach
  void close() {
    bed.close();
  }

  private Path file(String snapshot) {
    return bed.varve.snapshots().show(at("d@" + snapshot)).file();
  }

  private void rot(String snapshot, long offset) throws IOException {
    assertThat(BitRot.inData(file(snapshot), offset)).isTrue();
  }

  private void copy(String how, String source) {
    OutputStream out = OutputStream.nullOutputStream();
    switch (how) {
      case "export" ->
          bed.varve
              .disks()
              .exportImage(at(source), root.resolve("copy"), ExportSpec.of(LayerFormat.RAW));
      case "clone" -> bed.varve.clones().full(at(source), "copy", null);
      case "read" -> bed.varve.data().read(at(source), 0, 4 * MIB, out);
      default -> bed.varve.diffs().send(null, at(source), DiffSpec.USUAL, out);
    }
  }

  static Stream<Arguments> copies() {
    return Stream.of("export", "clone", "read", "send")
        .flatMap(how -> Stream.of("d@s1", "d@s2", "d").map(source -> Arguments.of(how, source)));
  }

  @ParameterizedTest
  @MethodSource("copies")
  void aCopyOfADamagedBlockFailsAndRecordsIt(String how, String source) throws IOException {
    rot("s1", BLOCK + 9000);
    assertThatThrownBy(() -> copy(how, source)).isInstanceOf(DamagedException.class);
    assertThat(root.resolve("copy")).doesNotExist();
    assertThat(bed.varve.disks().list("p")).hasSize(1);
    assertThat(integrity.status("p").damage())
        .singleElement()
        .matches(d -> d.file().equals(file("s1")));
  }

  @ParameterizedTest
  @ValueSource(strings = {"export", "clone", "read", "send"})
  void damageThatANewerLayerHidesStopsNoCopy(String how) throws IOException {
    rot("s1", 5);
    copy(how, "d@s2");
  }

  @Test
  void aStreamDoesNotOmitWhatADamagedIndexHasLost() throws IOException {
    integrity.update(ALL);
    long l1 = BitRot.pointer(file("s2"), 40);
    long table = BitRot.pointer(file("s2"), l1);
    for (int i = 4; i < 8; i++) {
      // The allocation bits of the first cluster's subclusters.
      BitRot.flip(file("s2"), table + 8 + i, 0xff);
    }
    assertThatThrownBy(() ->
            bed.varve
                .diffs()
                .send(at("d@s1"), at("d@s2"), DiffSpec.USUAL, OutputStream.nullOutputStream()))
        .isInstanceOf(DamagedException.class);
  }

  @ParameterizedTest
  @ValueSource(booleans = {true, false})
  void aReleaseDoesNotCopyDamage(boolean running) throws IOException {
    Path out = Files.createDirectory(root.resolve("out"));
    try (FakeVm vm = new FakeVm("verified", bed.varve.disks().path(at("d"))).persistent()) {
      bed.varve.vms().add("vm", vm.address());
      if (!running) {
        vm.shutDown();
      }
      rot("s1", 2 * BLOCK);
      assertThatThrownBy(() -> bed.varve.relocations().release("vm", out, false))
          .isInstanceOf(DamagedException.class);
    }
    assertThat(out).isEmptyDirectory();
  }

  @Test
  void aReadVerifiesOnlyItsRange() throws IOException {
    rot("s1", 3 * BLOCK);
    bed.varve.data().read(at("d@s1"), 0, 3 * BLOCK, OutputStream.nullOutputStream());
  }

  @Test
  void aDamagedChecksumFileStopsNoCopy() throws IOException {
    try (Stream<Path> files = Files.list(bed.folder.resolve("checksums"))) {
      BitRot.flip(files.findFirst().orElseThrow(), 70, 1);
    }
    copy("export", "d@s1");
  }
}
