// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.protection.schedule;

import static org.assertj.core.api.Assertions.assertThat;

import io.varve.engine.DiskAddress;
import io.varve.engine.EngineConfig;
import io.varve.engine.Varve;
import io.varve.engine.Vms;
import io.varve.engine.internal.access.machine.VmCatalog;
import io.varve.engine.internal.store.lifecycle.ClockJumps;
import io.varve.engine.internal.store.lifecycle.DeliveryRow;
import io.varve.engine.internal.store.lifecycle.RemarkRow;
import io.varve.engine.internal.store.lifecycle.ReplicationRow;
import io.varve.engine.internal.store.lifecycle.RetainedRow;
import io.varve.engine.internal.store.lifecycle.ThinnedRow;
import io.varve.engine.internal.store.metadata.MemoryCatalog;
import io.varve.engine.internal.store.metadata.MetadataLogs;
import io.varve.engine.internal.store.pool.Context;
import io.varve.engine.internal.store.row.RowType;
import io.varve.engine.internal.store.tree.ResolvedDisk;
import io.varve.engine.internal.store.tree.Resolver;
import io.varve.engine.model.Cadence;
import io.varve.engine.model.DiskSpec;
import io.varve.engine.model.HistoryPolicy;
import io.varve.engine.model.Keep;
import io.varve.engine.model.PoolSpec;
import io.varve.engine.model.Schedule;
import io.varve.engine.model.ScheduleSubject;
import io.varve.engine.model.SnapshotKindChoice;
import io.varve.engine.model.SnapshotView;
import io.varve.engine.model.UpkeepEvent;
import io.varve.engine.model.VmLayerCount;
import io.varve.engine.replica.ManualBackups;
import io.varve.testkit.MemoryFolder;
import java.io.IOException;
import java.lang.reflect.Proxy;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.time.Instant;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.UUID;
import java.util.stream.Collectors;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

/// Which snapshots leave a disk whose destination keeps its history. It has the hourly snapshots
/// `1` to `5`, so with the active layer its chain has six layers.
class OffloadTest {
  private static final DiskAddress DISK = DiskAddress.parse("p/a");
  private static final Instant START = Instant.parse("2027-01-15T00:00:00Z");

  @TempDir(factory = MemoryFolder.class)
  Path root;

  private final Map<String, UUID> ids = new HashMap<>();
  private Varve varve;
  private Context context;
  private ResolvedDisk disk;
  private boolean mayThin = true;
  private boolean dryRun;

  @BeforeEach
  void open() throws IOException {
    EngineConfig config =
        EngineConfig.of(Files.createDirectory(root.resolve("home")), new MemoryCatalog());
    varve = Varve.open(config);
    varve.pools().create(PoolSpec.virtual("p", root.resolve("pool")));
    varve.disks().create("p", "a", DiskSpec.of(1 << 20));
    context = MetadataLogs.context(config);
    disk = new Resolver(context).disk(DISK);
    for (int hour = 1; hour <= 5; hour++) {
      String name = name(hour);
      UUID id = varve.snapshots().create(DISK, name, SnapshotKindChoice.AUTO).id();
      ids.put(Integer.toString(hour), id);
      put(
          RemarkRow.ROWS,
          RemarkRow.empty(id, disk.disk().id())
              .withMark(
                  new RemarkRow.Mark(
                      RemarkRow.Origin.SCHEDULE, name, START.plusSeconds(3600L * hour), hour, "")));
    }
    follow(true);
  }

  @AfterEach
  void close() {
    varve.close();
  }

  /// As upkeep names its snapshots. Those with other names are manual, and expire by the day.
  private static String name(int hour) {
    return "copy-" + hour + ManualBackups.UPKEEP_SUFFIX;
  }

  private static String hour(String name) {
    return name.replaceAll("\\D", "");
  }

  private <T> void put(RowType<T> type, T row) {
    context.write(tx -> type.in(tx, disk.disk().pool()).put(row));
  }

  private void follow(boolean followed) {
    put(
        ReplicationRow.ROWS,
        ReplicationRow.empty(disk.disk().id(), "vault").withFollowed(followed));
  }

  private void deliver(String names, boolean present) {
    names
        .chars()
        .forEach(name ->
            put(
                DeliveryRow.ROWS,
                new DeliveryRow(ids.get(Character.toString(name)), "vault", present)));
  }

  /// Only libvirt's domains have a limit, and the engine's tests have no driver for them.
  private static Vms withLimit(int layers) {
    List<VmLayerCount> counts =
        List.of(
            new VmLayerCount("shop", "p/a", 6, 6, 200, layers),
            new VmLayerCount("web", "p/b", 1, 1, 200, 1));
    return (Vms)
        Proxy.newProxyInstance(
            Vms.class.getClassLoader(), new Class<?>[] {Vms.class}, (_, _, _) -> counts);
  }

  /// Returns the names of the remaining snapshots.
  private String prune(String keep, String destKeep, int limit) {
    Schedule schedule =
        new Schedule(ScheduleSubject.disk("p/a"), Keep.parse(keep), Cadence.HOURLY, 100, false)
            .withHistory(new HistoryPolicy(destKeep == null ? null : Keep.parse(destKeep), true));
    EngineServices services =
        new EngineServices(
            null,
            varve.snapshots(),
            null,
            withLimit(limit),
            null,
            null,
            null,
            null,
            null,
            null,
            null,
            null,
            null,
            null,
            null);
    UpkeepReporter events =
        new UpkeepReporter(
            event -> assertThat(event.kind()).as(event.text()).isEqualTo(UpkeepEvent.Kind.DELETED),
            null);
    new SnapshotPruner(context, services, events, dryRun)
        .ofSchedule(
            new ScheduleTarget(null, List.of(disk), schedule, false),
            new Retention(
                context,
                services,
                ScheduleAssignments.resolve(context, new VmCatalog(context), varve.vms())),
            Map.of(disk.disk().pool(), new ClockJumps(null, List.of())),
            START.plus(Duration.ofDays(1)),
            mayThin);
    return varve.snapshots().list(DISK).stream()
        .map(SnapshotView::name)
        .map(OffloadTest::hour)
        .collect(Collectors.joining());
  }

  private String recordedLosses() {
    return context.read(tx -> ThinnedRow.ROWS.in(tx, disk.disk().pool()).list()).stream()
        .map(ThinnedRow::name)
        .map(OffloadTest::hour)
        .sorted()
        .collect(Collectors.joining());
  }

  @ParameterizedTest
  @CsvSource(
      delimiter = '|',
      textBlock =
          """
          # keep | there | limit | stored there | deleted there | remaining | lost
          5 |   | 8  | 12345 | '' | 345   | ''
          5 |   | 8  | 3     | 1  | 1245  | ''
          5 | 2 | 8  | 12345 | '' | 1235  | ''
          1 | 4 | 25 | 3     | 2  | 45    | ''
          5 |   | 6  | ''    | '' | 345   | 12
          1 | 5 | 7  | ''    | '' | 2345  | 1
          5 |   | 1  | 25    | '' | 5     | 134
          """)
  void aSnapshotLeavesIfItIsStoredOrElseIsRecordedAsLost(
      String keep,
      String destKeep,
      int limit,
      String stored,
      String deleted,
      String remaining,
      String lost) {
    deliver(stored, true);
    deliver(deleted, false);
    assertThat(prune(keep, destKeep, limit)).isEqualTo(remaining);
    assertThat(recordedLosses()).isEqualTo(lost);
  }

  @Test
  void nothingIsLostInADryRunBeforeTheFirstTransferOrWithoutADestination() {
    dryRun = true;
    prune("5", null, 1);
    dryRun = false;
    mayThin = false;
    prune("5", null, 1);
    mayThin = true;
    follow(false);
    assertThat(prune("5", null, 1)).isEqualTo("12345");
    assertThat(recordedLosses()).isEmpty();
  }

  @Test
  void aHeldSnapshotCountsAsALayerButOneThatAwaitsItsMergeDoesNot() {
    varve.snapshots().hold(DISK.at(name(1)), "ann", "");
    varve.snapshots().delete(DISK.at(name(3)));
    assertThat(prune("5", null, 6)).isEqualTo("145");
  }

  @Test
  void aSnapshotWhoseDeletionShortensNoChainIsNotLost() {
    varve.snapshots().revertAndDiscard(DISK.at(name(2)));
    assertThat(prune("5", null, 1)).isEqualTo("2345");
  }

  @Test
  void theRuleAlsoCountsTheSnapshotsThatHaveLeft() {
    deliver("12", false);
    put(
        RetainedRow.ROWS,
        new RetainedRow(
            disk.disk().id(),
            "vault",
            new UUID(1, 1),
            name(0),
            START.plus(Duration.ofMinutes(210))));
    assertThat(prune("5", null, 8)).isEqualTo("2345");
  }
}
