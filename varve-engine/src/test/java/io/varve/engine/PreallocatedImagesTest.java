// SPDX-License-Identifier: Apache-2.0
package io.varve.engine;

import static io.varve.engine.TestBed.MIB;
import static io.varve.engine.TestBed.at;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.within;

import io.varve.engine.integrity.Integrity;
import io.varve.engine.integrity.ScrubSpec;
import io.varve.engine.internal.store.pool.LayerFiles;
import io.varve.engine.model.AdoptSpec;
import io.varve.engine.model.ApplySpec;
import io.varve.engine.model.CopyOutcome;
import io.varve.engine.model.DeletePreview;
import io.varve.engine.model.DiffSpec;
import io.varve.engine.model.DiffView;
import io.varve.engine.model.FlattenPreview;
import io.varve.engine.model.PoolSpec;
import io.varve.engine.model.SnapshotKindChoice;
import io.varve.engine.view.Internals;
import io.varve.image.BackingReference;
import io.varve.image.Below;
import io.varve.image.GuestOffset;
import io.varve.image.Preallocation;
import io.varve.image.chain.Chain;
import io.varve.image.op.CopyOp;
import io.varve.image.op.Progress;
import io.varve.image.qcow2.Qcow2Create;
import io.varve.image.qcow2.Qcow2CreateOptions;
import io.varve.image.qcow2.Qcow2Layer;
import io.varve.image.storage.FileStorage;
import io.varve.image.storage.LockMode;
import java.io.ByteArrayInputStream;
import java.io.ByteArrayOutputStream;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.file.Path;
import java.util.Arrays;
import java.util.List;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.EnumSource;

/// Operations on adopted images that map many more clusters than they have data.
class PreallocatedImagesTest {
  private static final int SIZE = 64 * MIB;

  /// The data and the tables of an image.
  private static final long SMALL = 2L * MIB;

  enum Image {
    PLAIN(Preallocation.OFF),
    COMPRESSED(Preallocation.OFF),
    METADATA(Preallocation.METADATA),
    FALLOC(Preallocation.FALLOC),
    WRITTEN_ZEROS(Preallocation.FULL);

    private final Preallocation preallocation;

    Image(Preallocation preallocation) {
      this.preallocation = preallocation;
    }

    /// Written zeros must be read. Read-ahead makes a part of a reservation look like data.
    long maxRead() {
      return this == WRITTEN_ZEROS ? SIZE : this == FALLOC ? SIZE * 3L / 4 : SMALL;
    }
  }

  @TempDir Path folder;
  private TestBed bed;
  private final byte[] content = new byte[SIZE];

  @BeforeEach
  void open() {
    bed = new TestBed(folder).withPool();
    bed.varve.pools().create(PoolSpec.virtual("q", folder.resolve("q")));
    Arrays.fill(content, 0, MIB, (byte) 7);
  }

  @AfterEach
  void close() {
    bed.close();
  }

  private Path create(String name, Image image) throws IOException {
    Path file = folder.resolve(name);
    try (FileStorage storage = FileStorage.create(file, LockMode.WRITER)) {
      Qcow2Create.create(
          storage, Qcow2CreateOptions.ofSize(SIZE).withPreallocation(image.preallocation));
    }
    try (Qcow2Layer layer = LayerFiles.openForWriting(file)) {
      if (image == Image.COMPRESSED) {
        try (Chain plain =
            Chain.of(List.of(LayerFiles.openToInspect(create("plain", Image.PLAIN))))) {
          CopyOp.copyCompressed(plain, layer, 1, Progress.NONE);
        }
      } else {
        layer.write(GuestOffset.ZERO, ByteBuffer.wrap(content, 0, MIB), Below.NOTHING);
      }
    }
    return file;
  }

  private void adopt(Path file) {
    List<AdoptSpec.Top> disks = List.of(new AdoptSpec.Top("a", file));
    bed.varve.upkeep().adopt(new AdoptSpec("p", disks, List.of(), List.of(), false, false));
    bed.varve.snapshots().create(at("p/a"), "s", SnapshotKindChoice.STORAGE);
  }

  private CopyOutcome replicate() {
    try (Copies.Connection connection = bed.varve.copies().connect("q", null)) {
      return connection.send(at("p/a"), "a", "q", false);
    }
  }

  private long allocated(String pool) {
    return bed.varve.space().pool(pool).allocatedBytes();
  }

  private void assertContent(String disk) {
    assertThat(Arrays.mismatch(bed.readAll(disk), content)).as(disk).isEqualTo(-1);
  }

  @ParameterizedTest
  @EnumSource
  void aReplicaStoresOnlyData(Image image) throws IOException {
    adopt(create("a.qcow2", image));
    assertThat(replicate().sentBytes()).isLessThanOrEqualTo(image.maxRead());
    assertThat(allocated("q")).isLessThan(SMALL);
    assertContent("q/a");
  }

  @ParameterizedTest
  @EnumSource
  @Tag("slow")
  void aDiffStreamAndAFullCloneStoreOnlyData(Image image) throws IOException {
    adopt(create("a.qcow2", image));
    ByteArrayOutputStream stream = new ByteArrayOutputStream();
    DiffView sent = bed.varve.diffs().send(null, at("p/a@s"), DiffSpec.USUAL, stream);
    assertThat(sent.totals().dataBytes()).isLessThanOrEqualTo(image.maxRead());
    bed.varve
        .diffs()
        .apply(at("q/a"), new ByteArrayInputStream(stream.toByteArray()), ApplySpec.USUAL);
    assertThat(allocated("q")).isLessThan(SMALL);
    assertThat(bed.varve.clones().full(at("p/a@s"), "full", "q").copiedBytes()).isLessThan(SMALL);
    assertContent("q/a");
    assertContent("q/full");
  }

  @ParameterizedTest
  @EnumSource
  void checksumsSkipHolesAndNoticeAWriteToOne(Image image) throws IOException {
    adopt(create("a.qcow2", image));
    Integrity integrity = Internals.of(bed.varve).integrity();
    assertThat(integrity.update(ScrubSpec.of("p")).readBytes())
        .isLessThanOrEqualTo(image.maxRead());
    assertThat(integrity.scrub(ScrubSpec.of("p")).damage()).isEmpty();
    if (image.preallocation != Preallocation.OFF) {
      Path file = bed.varve.snapshots().show(at("p/a@s")).file();
      try (FileStorage storage = LayerFiles.unfrozen(file, LockMode.NONE)) {
        storage.write(SIZE - MIB, ByteBuffer.wrap(new byte[] {1}));
      }
      assertThat(integrity.scrub(ScrubSpec.of("p")).damage()).hasSize(1);
    }
  }

  @ParameterizedTest
  @EnumSource
  @Tag("slow")
  void flatteningCopiesNoHoles(Image image) throws IOException {
    adopt(create("a.qcow2", image));
    bed.varve.clones().fast(at("p/a@s"), "c");
    long before = allocated("p");
    FlattenPreview preview = bed.varve.clones().previewFlatten(at("p/c"));
    assertThat(preview.movedBytes()).isLessThanOrEqualTo(image.maxRead());
    bed.varve.clones().flatten(at("p/c"));
    bed.runJobs();
    if (image != Image.FALLOC) {
      assertThat(allocated("p") - before).isCloseTo(preview.grownBytes(), within(MIB / 4L));
    }
    assertContent("p/c");
  }

  @ParameterizedTest
  @EnumSource
  @Tag("slow")
  void aMergeFreesWhatItsPreviewReports(Image image) throws IOException {
    adopt(create("a.qcow2", image));
    bed.write("p/a", 60L * MIB, 9, MIB / 2 + 4096);
    Arrays.fill(content, 60 * MIB, 60 * MIB + MIB / 2 + 4096, (byte) 9);
    long before = allocated("p");
    DeletePreview preview = bed.varve.snapshots().preview(List.of(at("p/a@s")));
    bed.varve.snapshots().delete(at("p/a@s"));
    bed.runJobs();
    assertThat(before - allocated("p")).isCloseTo(preview.freedBytes(), within(MIB / 4L));
    assertContent("p/a");
  }

  @Test
  void reportsCountNoHoles() throws IOException {
    adopt(create("a.qcow2", Image.METADATA));
    assertThat(bed.varve.space().pool("p").dataBytes()).isEqualTo(MIB);
    assertThat(bed.varve.space().show(at("p/a")).referencedBytes()).isEqualTo(MIB);
  }

  @Test
  @Tag("slow")
  void aHoleHidesTheBackingFile() throws IOException {
    Path base = create("base.qcow2", Image.PLAIN);
    try (Qcow2Layer layer = LayerFiles.openForWriting(base)) {
      layer.write(GuestOffset.of(8L * MIB), ByteBuffer.wrap(content, 0, MIB), Below.NOTHING);
    }
    Path top = create("a.qcow2", Image.METADATA);
    try (Qcow2Layer layer = LayerFiles.openForWriting(top)) {
      layer.setBacking(new BackingReference("base.qcow2", "qcow2"));
    }
    adopt(top);
    bed.varve.clones().fast(at("p/a@s"), "c");
    bed.varve.clones().flatten(at("p/c"));
    bed.runJobs();
    replicate();
    bed.varve.copies().forget(at("p/a"), "q");
    // More data than the snapshot has, so that the merge keeps the active layer.
    bed.write("p/a", 0, 7, MIB);
    bed.varve.snapshots().delete(at("p/a@s"));
    bed.runJobs();
    List.of("p/a", "p/c", "q/a").forEach(this::assertContent);
  }
}
