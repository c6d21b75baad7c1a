// SPDX-License-Identifier: Apache-2.0
package io.varve.engine;

import static io.varve.engine.TestBed.BLOCK;
import static io.varve.engine.TestBed.MIB;
import static io.varve.engine.TestBed.POOL;
import static io.varve.engine.TestBed.at;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatExceptionOfType;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.varve.engine.catalog.CatalogTx;
import io.varve.engine.catalog.LayerRow;
import io.varve.engine.catalog.MemberRow;
import io.varve.engine.catalog.PoolRow;
import io.varve.engine.internal.store.metadata.MemoryCatalog;
import io.varve.engine.internal.store.metadata.MetadataLogs;
import io.varve.engine.internal.store.pool.Context;
import io.varve.engine.model.DiskSpec;
import io.varve.engine.model.DiskView;
import io.varve.engine.model.PoolSpec;
import io.varve.engine.model.RescanSpec;
import io.varve.engine.model.SnapshotKindChoice;
import io.varve.engine.model.SnapshotView;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.UUID;
import java.util.concurrent.CyclicBarrier;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.concurrent.Future;
import java.util.concurrent.TimeUnit;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/// Books that are damaged, old, circular or out of reach cost their own pool's verbs at most, and
/// no disk.
class BooksFaultTest {
  @TempDir Path root;
  private TestBed bed;
  private UUID pool = new UUID(0, 0);

  @BeforeEach
  void begin() {
    bed = new TestBed(root).withPool().withDisk("d", MIB);
    bed.varve.pools().create(PoolSpec.virtual("q", root.resolve("q")));
    bed.varve.disks().create("q", "e", DiskSpec.of(MIB));
    pool = bed.varve.pools().show(POOL).id();
  }

  @AfterEach
  void end() {
    bed.close();
  }

  /// Another program adds two disks, and what it wrote first is damaged.
  private void damage() throws IOException {
    int known = (int) Files.size(bed.books());
    try (Varve other = bed.again(StepHook.NONE)) {
      other.disks().create(POOL, "one", DiskSpec.of(MIB));
      other.disks().create(POOL, "two", DiskSpec.of(MIB));
    }
    byte[] all = Files.readAllBytes(bed.books());
    all[known + 30] ^= 1;
    Files.write(bed.books(), all);
  }

  @Test
  void whatCannotBeReadIsNotWrittenOver() throws IOException {
    Context mine = MetadataLogs.context(bed.config);
    assertThat(mine.<Integer>read(tx -> tx.disksOfPool(pool).size())).isEqualTo(1);
    damage();
    byte[] damaged = Files.readAllBytes(bed.books());

    assertThatThrownBy(() ->
            mine.write(tx -> {
              tx.members(pool);
              tx.addMember(new MemberRow(pool, "h", MemberRow.Role.HOST));
            }))
        .isInstanceOf(DamagedException.class)
        .hasMessageContaining("varve pool rescan p");
    assertThat(bed.books()).hasBinaryContent(damaged);
  }

  @Test
  void damageInOnePoolStopsNoOther() throws IOException {
    assertThat(bed.varve.disks().list(null)).hasSize(2);
    damage();
    assertThat(bed.varve.disks().list(null)).extracting(DiskView::name).contains("e");
    bed.varve.snapshots().create(at("q/e"), "s", SnapshotKindChoice.AUTO);
    assertThatExceptionOfType(DamagedException.class)
        .isThrownBy(() -> bed.varve.snapshots().create(at("p/d"), "s", SnapshotKindChoice.AUTO));

    bed.varve.pools().rescan(POOL, RescanSpec.REFUSE);
    assertThat(bed.varve.disks().list(POOL))
        .extracting(DiskView::name)
        .containsExactly("d", "one", "two");
  }

  /// The books of the second pool go away in the midst of a transaction over both.
  @Test
  void whatOnePoolHasOfAFailedTransactionIsSeen() throws IOException {
    UUID other = bed.varve.pools().show("q").id();
    Context mine = MetadataLogs.context(bed.config);
    List<UUID> order = new ArrayList<>(List.of(pool, other));
    order.sort(null);
    mine.read(tx -> tx.disks());
    Path books = root.resolve("q/varve-books");
    assertThatThrownBy(() ->
            mine.write(tx -> {
              order.forEach(id -> tx.addMember(new MemberRow(id, "h", MemberRow.Role.HOST)));
              move(books, root.resolve("away"));
            }))
        .isInstanceOf(RuntimeException.class);
    move(root.resolve("away"), books);

    for (UUID id : order) {
      assertThat(members(mine, id)).isEqualTo(members(MetadataLogs.context(bed.config), id));
    }
  }

  private static List<MemberRow> members(Context context, UUID pool) {
    return context.read(tx -> tx.members(pool));
  }

  private static void move(Path from, Path to) {
    try {
      Files.move(from, to);
    } catch (IOException e) {
      throw new UncheckedIOException(e);
    }
  }

  /// Two programs change two pools, each begins with the other's second.
  @Test
  void nobodyWaitsForTheOtherInACircle() throws Exception {
    UUID other = bed.varve.pools().show("q").id();
    CyclicBarrier both = new CyclicBarrier(2);
    List<Future<?>> work = new ArrayList<>();
    try (ExecutorService threads = Executors.newFixedThreadPool(2)) {
      for (List<UUID> order : List.of(List.of(pool, other), List.of(other, pool))) {
        Context mine = MetadataLogs.context(ownHome("home" + order.indexOf(pool)));
        boolean[] met = {false};
        work.add(
            threads.submit(() ->
                mine.write(tx -> {
                  String name = "h" + order.indexOf(pool);
                  tx.addMember(new MemberRow(order.getFirst(), name, MemberRow.Role.HOST));
                  if (!met[0]) {
                    met[0] = true;
                    await(both);
                  }
                  tx.addMember(new MemberRow(order.getLast(), name, MemberRow.Role.HOST));
                })));
      }
    }
    for (Future<?> each : work) {
      each.get();
    }
    Context mine = MetadataLogs.context(bed.config);
    assertThat(members(mine, pool)).hasSize(2);
    assertThat(members(mine, other)).hasSize(2);
  }

  /// With a catalog that lists the same pools.
  private EngineConfig ownHome(String name) throws IOException {
    MemoryCatalog catalog = new MemoryCatalog();
    List<PoolRow> pools = MetadataLogs.context(bed.config).read(CatalogTx::pools);
    catalog.inTransaction(tx -> {
      pools.forEach(tx::insert);
      return true;
    });
    return EngineConfig.of(Files.createDirectories(root.resolve(name)), catalog);
  }

  private static void await(CyclicBarrier both) {
    try {
      both.await(20, TimeUnit.SECONDS);
    } catch (Exception e) {
      throw new AssertionError(e);
    }
  }

  /// A VM that started on that file would write into a snapshot.
  @Test
  void booksFromABackupNameNoSnapshotAsTheDisk() throws IOException {
    byte[] before = Files.readAllBytes(bed.books());
    bed.varve.snapshots().create(at("d"), "s", SnapshotKindChoice.AUTO);
    Path now = bed.varve.disks().path(at("d"));
    Files.write(bed.books(), before);

    assertThatExceptionOfType(DamagedException.class)
        .isThrownBy(() -> bed.varve.disks().path(at("d")))
        .withMessageContaining("varve pool rescan p");
    assertThat(bed.varve.disks().show(at("d")).problem()).contains("newer active layer");
    bed.varve.pools().rescan(POOL, RescanSpec.REFUSE);
    assertThat(bed.varve.disks().path(at("d"))).isEqualTo(now);
    assertThat(bed.varve.snapshots().list(at("d"))).extracting(SnapshotView::name).contains("s");
  }

  @Test
  void layersInACircleEndEachCommand() {
    bed.write("d", 0, 3, BLOCK);
    bed.changeRows(tx -> {
      LayerRow layer = tx.layersOfPool(pool).getFirst();
      tx.update(layer.withParent(layer.id()));
    });
    assertThat(bed.varve.disks().list(null)).hasSize(2);
    assertThat(bed.varve.snapshots().tree(at("d"), false).nodes()).isNotNull();
    try {
      bed.varve.disks().previewDelete(at("d"), true);
    } catch (VarveException e) {
      assertThat(e.code()).isNotNull();
    }
    bed.varve.pools().rescan(POOL, RescanSpec.REFUSE);
    assertThat(bed.read("d", 0)).isEqualTo(3);
  }
}
