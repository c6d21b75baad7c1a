// SPDX-License-Identifier: Apache-2.0
package io.varve.engine;

import static io.varve.engine.TestBed.MIB;
import static io.varve.engine.TestBed.POOL;
import static io.varve.engine.TestBed.at;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatExceptionOfType;

import io.varve.engine.catalog.CatalogTx;
import io.varve.engine.catalog.PoolRow;
import io.varve.engine.internal.store.metadata.MemoryCatalog;
import io.varve.engine.model.DiskSpec;
import io.varve.engine.model.DoctorReport;
import io.varve.engine.model.DoctorSpec;
import io.varve.engine.model.RescanSpec;
import io.varve.engine.model.SnapshotKindChoice;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import java.util.UUID;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/// The log loses its last transactions: its last block is lost, or a backup is restored.
class LostTransactionsTest {
  @TempDir Path root;
  private TestBed bed;
  private byte[] before = {};
  private final List<String> warnings = new ArrayList<>();

  @BeforeEach
  void begin() throws IOException {
    bed = new TestBed(root).withPool().withDisk("d", MIB);
    bed.varve.snapshots().create(at("d"), "audit", SnapshotKindChoice.AUTO);
    before = Files.readAllBytes(bed.books());
  }

  private void loseTail() throws IOException {
    bed.close();
    Files.write(bed.books(), Arrays.copyOf(before, (int) Files.size(bed.books())));
  }

  private Varve open(EngineConfig config) {
    return Varve.open(config.withProgress(TestBed.collecting(warnings)));
  }

  /// A home that never saw the lost transactions.
  private Varve openElsewhere() throws IOException {
    PoolRow pool = bed.config.catalog().inTransaction(CatalogTx::pools).getFirst();
    MemoryCatalog catalog = new MemoryCatalog();
    catalog.inTransaction(tx -> {
      tx.insert(pool);
      return true;
    });
    return open(EngineConfig.of(Files.createDirectories(root.resolve("other")), catalog));
  }

  private static List<String> findings(Varve varve, boolean fix) {
    return varve.upkeep().doctor(POOL, new DoctorSpec(fix, false)).ailments().stream()
        .map(DoctorReport.Ailment::problem)
        .toList();
  }

  @Test
  void theHeaderStillProtectsAHeldSnapshot() throws IOException {
    bed.varve.snapshots().hold(at("d@audit"), "ann", "audit");
    loseTail();
    try (Varve varve = openElsewhere()) {
      varve.snapshots().rename(at("d@audit"), "kept");
      for (Runnable delete :
          List.<Runnable>of(
              () -> varve.snapshots().delete(at("d@kept")),
              () -> varve.snapshots().delete(List.of(at("d@kept")), Duration.ofDays(1)),
              () -> varve.disks().delete(at("d"), true))) {
        assertThatExceptionOfType(RefusedException.class)
            .isThrownBy(delete::run)
            .withMessageContaining("is held");
      }
      assertThat(findings(varve, true)).singleElement().asString().contains("lists no hold");
      assertThat(varve.snapshots().holds(at("d"))).hasSize(1);
      varve.snapshots().release(at("d@kept"));
      varve.snapshots().delete(at("d@kept"));
    }
  }

  @Test
  void anUnreadableCopyIsReported() throws IOException {
    UUID pool = bed.config.catalog().inTransaction(CatalogTx::pools).getFirst().id();
    bed.close();
    Path copy = bed.config.home().resolve("books").resolve(pool.toString());
    Files.delete(copy);
    Files.createSymbolicLink(copy, copy);
    try (Varve varve = open(bed.config)) {
      assertThat(varve.snapshots().list(at("d"))).hasSize(1);
    }
    assertThat(warnings).singleElement().asString().contains("lost transactions", copy.toString());
  }

  /// Nothing but the log records a pool's members.
  @Test
  void theHomeReportsTheLossUntilARescan() throws IOException {
    bed.varve.pools().addHost(POOL, "h");
    loseTail();
    for (int command = 1; command <= 2; command++) {
      try (Varve varve = open(bed.config)) {
        varve.disks().create(POOL, "d" + command, DiskSpec.of(MIB));
        assertThat(warnings)
            .hasSize(command)
            .allMatch(text -> text.contains("varve pool rescan p"));
        assertThat(findings(varve, false)).singleElement().asString().contains("lost transactions");
      }
    }
    try (Varve varve = open(bed.config)) {
      varve.pools().rescan(POOL, RescanSpec.REFUSE);
    }
    warnings.clear();
    try (Varve varve = open(bed.config)) {
      assertThat(findings(varve, false)).isEmpty();
    }
    assertThat(warnings).isEmpty();
  }

  @Test
  void isNoticedAfterAnotherHomeHasWrittenMore() throws IOException {
    bed.varve.pools().addHost(POOL, "h");
    loseTail();
    try (Varve varve = openElsewhere()) {
      varve.disks().create(POOL, "more", DiskSpec.of(MIB));
    }
    assertThat(warnings).isEmpty();
    try (Varve varve = open(bed.config)) {
      varve.disks().list(null);
    }
    assertThat(warnings).singleElement().asString().contains("was replaced");
  }
}
