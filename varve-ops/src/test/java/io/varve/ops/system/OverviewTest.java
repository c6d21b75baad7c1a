// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.system;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.tuple;

import io.varve.api.Operation;
import io.varve.api.copy.CopyOperations;
import io.varve.api.copy.SendDisks;
import io.varve.api.pool.PoolOperations;
import io.varve.api.pool.SetPool;
import io.varve.api.schedule.ScheduleOperations;
import io.varve.api.schedule.SetSchedule;
import io.varve.api.system.AttentionItem;
import io.varve.api.system.AttentionKind;
import io.varve.api.system.FindingCode;
import io.varve.api.system.Health;
import io.varve.api.system.HealthStatus;
import io.varve.api.system.NewestReplica;
import io.varve.api.system.Overview;
import io.varve.api.system.OverviewRow;
import io.varve.api.system.PoolHealth;
import io.varve.api.system.PoolSummary;
import io.varve.api.system.ShowOverview;
import io.varve.api.system.SystemOperations;
import io.varve.api.system.SystemRequest;
import io.varve.engine.DiskAddress;
import io.varve.engine.DiskSession;
import io.varve.engine.model.SnapshotKindChoice;
import io.varve.ops.OpsBed;
import io.varve.ops.json.ApiJson;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.time.Instant;
import java.util.Arrays;
import java.util.List;
import java.util.Map;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

class OverviewTest {
  private static final ShowOverview ALL = new ShowOverview(null, false, null, null, null);
  private static final DiskAddress SHOP = DiskAddress.parse("main/shop");
  private static final int BLOCK = 64 << 10;

  @TempDir Path folder;
  private Instant now = Instant.parse("2026-03-02T10:05:00Z");
  private OpsBed bed;

  @BeforeEach
  void open() throws IOException {
    bed = new OpsBed(folder, () -> now);
    bed.pool("main", "shop", "web");
    bed.pool("usb");
  }

  @AfterEach
  void close() {
    bed.close();
  }

  private void write(int blocks) {
    byte[] data = new byte[blocks * BLOCK];
    Arrays.fill(data, (byte) 7);
    try (DiskSession disk = bed.varve().data().open(SHOP, true)) {
      disk.write(0, ByteBuffer.wrap(data));
    }
  }

  private void snapshot(String name) {
    bed.varve().snapshots().create(SHOP, name, SnapshotKindChoice.AUTO);
  }

  private void pass(Duration time) {
    now = now.plus(time);
  }

  /// Without low space, which depends on the machine.
  private List<AttentionItem> attention() {
    return bed.call(SystemOperations.OVERVIEW, ALL).attention().stream()
        .filter(item -> item.kind() != AttentionKind.LOW_SPACE)
        .filter(item -> item.code() != FindingCode.NOBODY_NOTIFIED)
        .toList();
  }

  private AttentionItem onlyItem(AttentionKind kind) {
    List<AttentionItem> items = attention();
    assertThat(items).extracting(AttentionItem::kind).containsExactly(kind);
    return items.getFirst();
  }

  /// Sends the request that a console would build from the item.
  private void applyFix(AttentionItem item) {
    Operation<?, ?> operation =
        bed.dispatcher().operations().stream()
            .filter(each -> each.id().equals(item.fix().operationId()))
            .findFirst()
            .orElseThrow();
    call(operation, item.fix().arguments());
  }

  private <Q extends Record> void call(Operation<Q, ?> operation, Map<String, String> arguments) {
    bed.call(operation, ApiJson.mapper().convertValue(arguments, operation.requestType()));
  }

  @Test
  void aRowShowsTheNewestSnapshotAndReplicaAndWhatSnapshotsHold() {
    write(3);
    snapshot("old");
    pass(Duration.ofMinutes(1));
    snapshot("new");
    bed.call(
        CopyOperations.SEND, new SendDisks("main/shop", "usb", false, true, null, false, false));
    write(2);
    pass(Duration.ofMinutes(5));

    Overview overview = bed.call(SystemOperations.OVERVIEW, ALL);

    assertThat(overview.rows())
        .extracting(OverviewRow::name)
        .containsExactly("main/shop", "main/web", "usb/shop");
    OverviewRow shop = overview.rows().getFirst();
    assertThat(shop.newestSnapshot().name()).isEqualTo("new");
    assertThat(shop.newestSnapshot().ageSeconds()).isEqualTo(300);
    assertThat(shop.newestReplica().to()).isEqualTo("usb");
    assertThat(shop.newestReplica().ageSeconds()).isEqualTo(300);
    assertThat(shop.snapshotBytes()).isEqualTo(2L * BLOCK);
    assertThat(overview.rows().get(1).newestSnapshot()).isNull();
    assertThat(overview.pools())
        .extracting(PoolSummary::name, PoolSummary::snapshotBytes)
        .containsExactly(tuple("main", 2L * BLOCK), tuple("usb", 0L));
    assertThat(attention()).isEmpty();
  }

  @Test
  void aReplicaIsAsOldAsItsSnapshot() {
    snapshot("old");
    Instant taken = bed.varve().snapshots().show(SHOP.at("old")).created();
    pass(Duration.ofHours(5));
    bed.call(
        CopyOperations.SEND, new SendDisks("main/shop", "usb", false, true, null, false, false));

    assertThat(bed.call(SystemOperations.OVERVIEW, ALL).rows().getFirst().newestReplica())
        .isEqualTo(
            new NewestReplica("usb", now, Duration.between(taken, now).toSeconds(), 0, taken));
  }

  @Test
  void rowsAreFilteredAndPagedAndSpaceIsOptional() {
    Overview overview =
        bed.call(SystemOperations.OVERVIEW, new ShowOverview("ma*", true, 1, 1, null));
    assertThat(overview.rows()).extracting(OverviewRow::name).containsExactly("main/web");
    assertThat(overview.total()).isEqualTo(2);
    assertThat(overview.pools()).extracting(PoolSummary::snapshotBytes).containsOnlyNulls();
    assertThat(ApiJson.tree(bed.call(SystemOperations.OVERVIEW, ALL)).has("total")).isFalse();
  }

  @Test
  void anOverdueScheduleIsListedUntilItsFixRuns() {
    bed.call(
        ScheduleOperations.SET,
        new SetSchedule("main/shop", "24h", null, "100", null, null, null, null));
    assertThat(attention()).isEmpty();
    pass(Duration.ofMinutes(56));
    applyFix(onlyItem(AttentionKind.SCHEDULE_FAILED));
    pass(Duration.ofMinutes(65));
    assertThat(attention()).isEmpty();
    pass(Duration.ofMinutes(30));
    AttentionItem overdue = onlyItem(AttentionKind.SCHEDULE_FAILED);
    assertThat(overdue.subject()).isEqualTo("main/shop");
    applyFix(overdue);
    assertThat(attention()).isEmpty();
  }

  @Test
  void aReplicaIsStaleOnceItHasBeenBehindForADay() {
    bed.call(
        CopyOperations.SEND, new SendDisks("main/shop", "usb", false, false, null, false, false));
    snapshot("later");
    assertThat(attention()).isEmpty();
    pass(Duration.ofHours(27));
    applyFix(onlyItem(AttentionKind.REPLICA_STALE));
    assertThat(attention()).isEmpty();
  }

  @Test
  void aMergeThatNobodyRunsBecomesABacklog() {
    write(2);
    snapshot("a");
    write(1);
    bed.varve().snapshots().delete(SHOP.at("a"));
    assertThat(attention())
        .extracting(AttentionItem::code)
        .containsExactly(FindingCode.UPKEEP_STOPPED);
    pass(Duration.ofHours(2));
    applyFix(
        attention().stream()
            .filter(item -> item.kind() == AttentionKind.MERGE_BACKLOG)
            .findFirst()
            .orElseThrow());
    assertThat(attention()).isEmpty();
  }

  @Test
  void aChainAboveThePoolsLimitIsListed() {
    bed.call(PoolOperations.SET, SetPool.of("main").compactDepth("2").build());
    snapshot("a");
    assertThat(attention()).isEmpty();
    snapshot("b");
    assertThat(onlyItem(AttentionKind.CHAIN_NEAR_LIMIT).subject()).isEqualTo("main/shop");
  }

  @Test
  void aMissingLayerIsDamageAndLeavesItsSpaceUnknown() throws IOException {
    snapshot("a");
    Files.delete(bed.varve().snapshots().show(SHOP.at("a")).file());
    AttentionItem damage = onlyItem(AttentionKind.DAMAGE);
    assertThat(damage.subject()).isEqualTo("main/shop");
    assertThat(damage.fix().operationId()).isEqualTo("examinePool");
    assertThat(bed.call(SystemOperations.OVERVIEW, ALL).rows())
        .extracting(OverviewRow::snapshotBytes)
        .containsExactly(null, 0L);
  }

  @Test
  void aMissingPoolDegradesHealthAndHidesNoOtherPool() throws IOException {
    assertThat(bed.call(SystemOperations.HEALTH, new SystemRequest()).status())
        .isEqualTo(HealthStatus.OK);
    Files.move(folder.resolve("usb"), folder.resolve("unplugged"));

    Health health = bed.call(SystemOperations.HEALTH, new SystemRequest());

    assertThat(health.status()).isEqualTo(HealthStatus.DEGRADED);
    assertThat(health.pools())
        .filteredOn(pool -> pool.problem() != null)
        .extracting(PoolHealth::name)
        .containsExactly("usb");
    assertThat(onlyItem(AttentionKind.DAMAGE).subject()).isEqualTo("usb");
    assertThat(bed.call(SystemOperations.OVERVIEW, ALL).rows()).hasSize(2);
  }
}
