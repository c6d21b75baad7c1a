// SPDX-License-Identifier: Apache-2.0
package io.varve.engine;

import static io.varve.engine.TestBed.MIB;
import static io.varve.engine.TestBed.POOL;
import static io.varve.engine.TestBed.at;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatExceptionOfType;

import io.varve.engine.catalog.CatalogConflictException;
import io.varve.engine.catalog.CatalogTx;
import io.varve.engine.catalog.DiskRow;
import io.varve.engine.catalog.HoldRow;
import io.varve.engine.catalog.MemberRow;
import io.varve.engine.catalog.PoolRow;
import io.varve.engine.internal.Engine;
import io.varve.engine.internal.store.metadata.MetadataLogs;
import io.varve.engine.internal.store.pool.Context;
import io.varve.engine.internal.store.pool.Problems;
import io.varve.engine.internal.store.pool.Rows;
import io.varve.engine.model.DiskSpec;
import io.varve.engine.model.HoldView;
import io.varve.engine.model.PoolSpec;
import io.varve.engine.model.SnapshotKindChoice;
import io.varve.ffi.Fd;
import io.varve.ffi.FileLocks;
import io.varve.ffi.OpenFlag;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Set;
import java.util.UUID;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.atomic.AtomicInteger;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

/// Transactions on one pool neither delay nor reveal another.
class PoolIsolationTest {
  @TempDir Path root;
  private TestBed bed;
  private UUID pool = new UUID(0, 0);

  @BeforeEach
  void begin() throws IOException {
    bed = new TestBed(root).withPool().withDisk("d", MIB);
    bed.varve.pools().create(PoolSpec.virtual("q", root.resolve("q")));
    bed.varve.disks().create("q", "e", DiskSpec.of(MIB));
    bed.varve.pools().create(PoolSpec.external("x", Files.createDirectories(root.resolve("x"))));
    bed.varve.disks().create("x", "f", DiskSpec.of(MIB));
    pool = bed.varve.pools().show(POOL).id();
  }

  @AfterEach
  void end() {
    bed.close();
  }

  private MemberRow host(String name) {
    return new MemberRow(pool, name, MemberRow.Role.HOST);
  }

  @Test
  void readersDoNotWaitForAWriterOrSeeItsChanges() {
    Context context = MetadataLogs.context(bed.config);
    context.write(tx -> {
      tx.addMember(host("h"));
      assertThat(
              CompletableFuture.supplyAsync(
                  () -> context.read(other -> other.members(pool)), Thread::startVirtualThread))
          .succeedsWithin(Duration.ofMinutes(1))
          .isEqualTo(List.of());
    });
    assertThat(context.<List<MemberRow>>read(tx -> tx.members(pool))).hasSize(1);
  }

  /// The waiting transaction also changes another pool, and is suspended inside its wait.
  @ParameterizedTest
  @ValueSource(booleans = {false, true})
  void aTransactionThatWaitsForOnePoolHoldsNothingElse(boolean usesCatalog) throws IOException {
    UUID other = bed.varve.pools().show("q").id();
    try (Fd stopped = Fd.open(bed.books(), 0, OpenFlag.WRITE)) {
      FileLocks lock = new FileLocks(stopped);
      assertThat(lock.tryExclusive(0, 0)).isTrue();
      AtomicInteger waits = new AtomicInteger();
      Runnable work =
          () -> {
            for (String disk : List.of("e", "f")) {
              bed.varve.snapshots().create(at(disk), "s", SnapshotKindChoice.AUTO);
            }
            assertThat(bed.varve.disks().list(null)).hasSize(3);
          };
      Pause meanwhile =
          _ -> {
            waits.incrementAndGet();
            assertThat(CompletableFuture.runAsync(work, Thread::startVirtualThread))
                .succeedsWithin(Duration.ofMinutes(1));
            Problems.guard(() -> {
              lock.unlock(0, 0);
              return true;
            });
          };
      MetadataLogs.context(bed.config.withPause(meanwhile))
          .write(tx -> {
            if (usesCatalog) {
              tx.disks();
            }
            tx.addMember(new MemberRow(other, "h", MemberRow.Role.HOST));
            tx.addMember(host("h"));
          });
      assertThat(waits).hasValue(1);
    }
    assertThat(bed.varve.pools().show(POOL).hosts()).containsExactly("h");
  }

  @Test
  void aChangeThatRestsOnOutdatedRowsStartsOver() {
    AtomicInteger runs = new AtomicInteger();
    MetadataLogs.context(bed.config)
        .read(tx -> {
          int members = tx.members(pool).size();
          if (runs.incrementAndGet() == 1) {
            bed.varve.pools().addHost(POOL, "h0");
          }
          tx.addMember(host("h" + members));
          return true;
        });
    assertThat(bed.varve.pools().show(POOL).hosts()).containsExactly("h0", "h1");
  }

  @Test
  void aRestrictedViewListsTheHoldOfAReplicaInAnotherPool() {
    bed.varve.snapshots().create(at("d"), "s", SnapshotKindChoice.AUTO);
    UUID disk = bed.varve.disks().show(at("d")).id();
    MetadataLogs.context(bed.config)
        .write(
            tx -> tx.insert(new HoldRow(tx.snapshots(disk).getFirst().id(), "copy to q", "", 0)));

    Varve limited = ((Engine) bed.varve).view(TestBed.collecting(new ArrayList<>()), Set.of(POOL));
    assertThat(limited.snapshots().holds(at("d")))
        .extracting(HoldView::holder)
        .containsExactly("copy to (hidden)");
  }

  @Test
  void aRestrictedViewHasOnlyItsPools() {
    Context all = MetadataLogs.context(bed.config);
    List<DiskRow> disks = all.read(CatalogTx::disks);
    Rows view = all.rows().restrictedTo("q"::equals);

    assertThat(view.inTransaction(CatalogTx::pools)).extracting(PoolRow::name).containsExactly("q");
    assertThat(view.inTransaction(CatalogTx::disks)).extracting(DiskRow::name).containsExactly("e");
    for (DiskRow disk : disks) {
      boolean visible = disk.name().equals("e");
      assertThat(view.<Boolean>inTransaction(tx -> tx.disk(disk.id()).isPresent()))
          .isEqualTo(visible);
      assertThat(view.<Boolean>inTransaction(tx -> tx.layersOfFamily(disk.family()).isEmpty()))
          .isEqualTo(!visible);
    }
    assertThatExceptionOfType(CatalogConflictException.class)
        .isThrownBy(() ->
            view.change(tx -> {
              tx.addMember(host("h"));
              return true;
            }));
    view.close();
    assertThat(all.read(CatalogTx::disks)).isEqualTo(disks);
  }
}
