// SPDX-License-Identifier: Apache-2.0
package io.varve.engine;

import static io.varve.engine.TestBed.BLOCK;
import static io.varve.engine.TestBed.POOL;
import static io.varve.engine.TestBed.at;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatExceptionOfType;

import io.varve.engine.internal.store.metadata.MemoryCatalog;
import io.varve.engine.internal.store.pool.LayerFiles;
import io.varve.engine.model.DiskView;
import io.varve.engine.model.JobState;
import io.varve.engine.model.JobView;
import io.varve.engine.model.RescanSpec;
import io.varve.engine.model.SnapshotKindChoice;
import java.io.ByteArrayInputStream;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.UUID;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/// The books of a pool came back from an older copy, without the clones made since; or a second
/// home works on the same pool.
class OldCatalogTest {
  @TempDir Path root;
  private TestBed bed;

  /// Has another home.
  private Varve old;

  /// The books as they were before the clone `desk`.
  private byte[] before = {};

  @BeforeEach
  void cloneBehindItsBack() throws IOException {
    bed = new TestBed(root).withPool().withDisk("golden", 16L * BLOCK);
    bed.write("golden", 0, 1, BLOCK);
    bed.varve.snapshots().create(at("golden"), "v1", SnapshotKindChoice.AUTO);
    bed.write("golden", BLOCK, 2, BLOCK);
    bed.varve.snapshots().create(at("golden"), "v2", SnapshotKindChoice.AUTO);
    Path home = Files.createDirectories(root.resolve("restored"));
    old = Varve.open(EngineConfig.of(home, new MemoryCatalog()));
    old.pools().rescan(bed.folder);
    before = Files.readAllBytes(bed.books());
    bed.varve.clones().fast(at("golden@v1"), "desk");
    bed.write("desk", 4 * BLOCK, 3, BLOCK);
  }

  @AfterEach
  void end() {
    old.close();
    bed.close();
  }

  private void requireWhole() {
    assertThat(bed.read("desk", 0)).isEqualTo(1);
    assertThat(bed.read("desk", 4 * BLOCK)).isEqualTo(3);
  }

  @Test
  void aDiskThatAnUnknownCloneReadsIsNotDeleted() throws IOException {
    Files.write(bed.books(), before);
    assertThatExceptionOfType(BusyException.class)
        .isThrownBy(() -> old.disks().delete(at("golden"), true))
        .satisfies(e -> assertThat(e.cure()).contains("varve pool rescan " + POOL));

    old.pools().rescan(POOL, RescanSpec.REFUSE);
    old.disks().delete(at("golden"), true);
    requireWhole();
  }

  @Test
  void aSnapshotThatAnUnknownCloneReadsIsNotMerged() throws IOException {
    Files.write(bed.books(), before);
    old.snapshots().delete(at("golden@v1"));
    List<JobView> jobs = old.jobs().runAll(null);

    assertThat(jobs).extracting(JobView::state).doesNotContain(JobState.DONE);
    old.pools().rescan(POOL, RescanSpec.REFUSE);
    requireWhole();
  }

  /// The catalog was copied while the clones were made, and comes back after they were used.
  @Test
  void clonesThatWereUsedAreNotUndone() {
    assertThat(
            bed.diesBefore(
                "commit", varve -> varve.clones().fast(at("golden@v1"), List.of("one", "two"))))
        .isTrue();
    old.pools().rescan(bed.folder);
    old.data().write(at("one"), 0, new ByteArrayInputStream(new byte[] {7}), 1);
    old.disks().delete(at("two"), false);

    assertThat(bed.varve.disks().list(POOL))
        .extracting(DiskView::name)
        .containsExactly("desk", "golden", "one");
    assertThat(bed.read("one", 0)).isEqualTo(7);
  }

  @Test
  @Tag("slow")
  void twoCatalogsDoNotWorkOnOneDiskAtOnce() {
    old.pools().rescan(bed.folder);
    List<ProblemCode> refused = new ArrayList<>();
    Varve reverting =
        bed.again((_, step) -> {
          if (step.equals("drop")) {
            try {
              old.snapshots().create(at("golden"), "keep", SnapshotKindChoice.AUTO);
            } catch (BusyException e) {
              refused.add(e.code());
            }
          }
        });
    reverting.snapshots().revertAndDiscard(at("golden@v1"));
    reverting.close();

    assertThat(refused).containsExactly(ProblemCode.BUSY);
  }

  /// Catalogs of older releases may lock other bytes.
  @Test
  void aLayerThatAnotherCatalogFrozeIsNotDropped() {
    Path active = bed.varve.disks().show(at("desk")).file();
    bed.varve.snapshots().create(at("desk"), "one", SnapshotKindChoice.AUTO);
    Path next = bed.varve.disks().show(at("desk")).file();
    Varve reverting =
        bed.again((_, step) -> {
          if (step.equals("drop")) {
            freeze(next);
          }
        });
    reverting.snapshots().revertAndDiscard(at("desk@one"));
    reverting.close();

    assertThat(active).exists();
    assertThat(next).exists();
  }

  private static void freeze(Path layer) {
    String name = layer.getFileName().toString();
    UUID id = UUID.fromString(name.substring(0, name.indexOf('.')));
    try {
      LayerFiles.relabel(layer, id, own -> own.asSnapshot("keep", new UUID(1, 2), 3));
    } catch (IOException e) {
      throw new UncheckedIOException(e);
    }
  }
}
