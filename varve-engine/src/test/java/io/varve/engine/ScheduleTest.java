// SPDX-License-Identifier: Apache-2.0
package io.varve.engine;

import static io.varve.engine.TestBed.at;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.varve.engine.catalog.DiskRow;
import io.varve.engine.catalog.SnapshotRow;
import io.varve.engine.internal.store.lifecycle.ScheduleRow;
import io.varve.engine.model.Cadence;
import io.varve.engine.model.Keep;
import io.varve.engine.model.Schedule;
import io.varve.engine.model.ScheduleView;
import io.varve.engine.model.SnapshotKindChoice;
import io.varve.engine.model.SnapshotView;
import io.varve.engine.model.UpkeepEvent;
import io.varve.engine.model.UpkeepEvent.Kind;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.time.Instant;
import java.time.ZoneOffset;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.atomic.AtomicInteger;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

class ScheduleTest {
  private static final int MIB = TestBed.MIB;

  private Instant now = Instant.parse("2026-12-21T20:04:00Z");
  private TestBed bed;
  private Varve varve;
  private int written;

  @BeforeEach
  void open(@TempDir Path folder) {
    bed = new TestBed(folder).withPool().withDisk("a", MIB).withDisk("b", MIB);
    varve = Varve.open(bed.config.withClock(() -> now).withZone(ZoneOffset.UTC));
  }

  @AfterEach
  void close() {
    varve.close();
    bed.close();
  }

  private void schedule(String subject, String keep) {
    Keep what = Keep.parse(keep);
    varve
        .schedules()
        .set(new Schedule(varve.schedules().subject(subject), what, Cadence.of(what), 100, false));
  }

  private List<UpkeepEvent> upkeep() {
    List<UpkeepEvent> events = new ArrayList<>();
    varve.schedules().run(null, false, events::add, Schedules.Hooks.NONE);
    assertThat(events).noneMatch(event -> event.kind() == Kind.FAILED);
    return events;
  }

  private void pass(Duration time) {
    now = now.plus(time);
  }

  /// Runs upkeep each quarter of an hour, while a guest writes.
  private void live(Duration time) {
    for (Instant end = now.plus(time); now.isBefore(end); pass(Duration.ofMinutes(15))) {
      bed.write("a", 0, ++written, 512);
      upkeep();
    }
  }

  private List<String> names(String disk) {
    return varve.snapshots().list(at(disk)).stream().map(SnapshotView::name).toList();
  }

  @Test
  void aPoolsScheduleTakesASnapshotOfEachDiskAnHour() {
    schedule("p", "3h");
    assertThat(upkeep()).extracting(UpkeepEvent::kind).containsExactly(Kind.TAKEN, Kind.TAKEN);
    assertThat(names("a")).containsExactly("auto-2026-12-21-2004");
    pass(Duration.ofMinutes(15));
    assertThat(upkeep()).isEmpty();
    live(Duration.ofHours(5));
    assertThat(names("a"))
        .containsExactly("auto-2026-12-21-2304", "auto-2026-12-22-0004", "auto-2026-12-22-0104");
    assertThat(names("b")).as("nothing was written to it").hasSize(1);
  }

  @Test
  void aDisksOwnScheduleCountsAndNoneTakesNone() {
    schedule("p", "24h");
    schedule("p/a", "7d");
    schedule("disk:b", "none");
    live(Duration.ofHours(3));
    assertThat(names("a")).hasSize(1);
    assertThat(names("b")).isEmpty();
    varve.schedules().remove(varve.schedules().subject("b"));
    upkeep();
    assertThat(names("b")).hasSize(1);
  }

  @Test
  void whatAnEndedScheduleTookStaysWhereAnotherCounts() {
    for (String subject : List.of("disk:a", "pool:p")) {
      schedule(subject, "4h");
      live(Duration.ofHours(4));
      List<String> taken = names("a");
      varve.schedules().remove(varve.schedules().subject(subject));
      schedule("pool:p", "1h");
      live(Duration.ofHours(2));
      assertThat(names("a")).containsAll(taken);
    }
  }

  @Test
  void aHostThatWasOffGetsOneSnapshot() {
    schedule("p", "24h");
    live(Duration.ofHours(2));
    pass(Duration.ofDays(20));
    live(Duration.ofMinutes(45));
    assertThat(names("a")).hasSize(3);
  }

  @Test
  void onlyItsOwnSnapshotsAreDeleted() {
    varve.snapshots().create(at("a"), "auto-2026-01-01-0000", SnapshotKindChoice.AUTO);
    schedule("a", "1h");
    live(Duration.ofHours(1));
    String first = names("a").getLast();
    varve.snapshots().rename(at("a@" + first), "good");
    live(Duration.ofHours(1));
    varve.snapshots().hold(at("a@" + names("a").getLast()), "ann", "");
    live(Duration.ofHours(1));
    varve.clones().fast(at("a@" + names("a").getLast()), List.of("heir"));
    live(Duration.ofHours(3));
    assertThat(names("a"))
        .containsExactly(
            "auto-2026-01-01-0000",
            "good",
            "auto-2026-12-21-2104",
            "auto-2026-12-21-2204",
            "auto-2026-12-22-0104");
  }

  @Test
  void aClockThatIsWrongForAWhileLosesNoHistory() {
    schedule("a", "6h");
    live(Duration.ofHours(6));
    List<String> before = names("a");
    Instant right = now;
    now = right.plus(Duration.ofDays(3000));
    live(Duration.ofMinutes(30));
    now = right;
    live(Duration.ofMinutes(30));
    assertThat(names("a")).containsAll(before.subList(2, 6)).hasSize(7);
    now = right.minus(Duration.ofDays(3000));
    live(Duration.ofMinutes(30));
    assertThat(names("a")).containsAll(before.subList(2, 6));
  }

  @ParameterizedTest
  @ValueSource(strings = {"PT10H", "P40D", "P3000D"})
  void runsWithAClockThatIsAheadDeleteNoHistory(Duration error) {
    schedule("a", "2h");
    live(Duration.ofMinutes(75));
    List<String> before = names("a");
    Instant right = now;
    pass(error);
    live(Duration.ofHours(3));
    pass(Duration.ofDays(3000));
    live(Duration.ofMinutes(15));

    assertThat(names("a")).containsAll(before);
    assertThat(upkeep())
        .singleElement()
        .matches(event -> event.kind() == Kind.NOTE && event.snapshots().containsAll(before));
    now = right;
    assertThat(upkeep()).noneMatch(event -> event.kind() == Kind.NOTE);
  }

  @Test
  void retentionResumesADayAfterTheHostWasOffForAMonth() {
    schedule("a", "2d");
    List<Integer> counts = new ArrayList<>();
    for (int days : new int[] {0, 1, 1, 30, 1, 7, 7, 7}) {
      pass(Duration.ofDays(days));
      bed.write("a", 0, ++written, 512);
      upkeep();
      counts.add(names("a").size());
    }
    assertThat(counts).as("a weekly timer keeps one more").containsExactly(1, 2, 2, 3, 2, 3, 3, 3);
  }

  @Test
  void aSnapshotTakenWhileTheClockWasBehindIsNotTheOldest() {
    schedule("a", "3h");
    live(Duration.ofHours(3));
    Instant right = now;
    now = right.minus(Duration.ofDays(3000));
    live(Duration.ofMinutes(15));
    String newest = names("a").getLast();
    now = right.plus(Duration.ofHours(1));
    live(Duration.ofMinutes(15));
    assertThat(names("a")).contains(newest);
  }

  @Test
  void snapshotsThatAnEarlierVersionDatedInTheFutureHaveTheTimesOfTheirRuns() {
    schedule("a", "3h");
    live(Duration.ofHours(3));
    List<Instant> times =
        varve.snapshots().list(at("a")).stream().map(SnapshotView::created).toList();
    long future = now.plus(Duration.ofDays(365)).toEpochMilli();
    bed.changeRows(tx -> {
      List<SnapshotRow> rows = tx.snapshots(tx.disksNamed("a").getFirst().id());
      for (SnapshotRow row : rows) {
        tx.deleteSnapshot(row.id());
        tx.insert(
            new SnapshotRow(
                row.id(),
                row.disk(),
                row.name(),
                row.kind(),
                row.layer(),
                null,
                row.automatic(),
                null,
                true,
                future + rows.indexOf(row)));
      }
    });

    assertThat(varve.snapshots().list(at("a"))).extracting(SnapshotView::created).isEqualTo(times);
  }

  @Test
  void aFirstRunWithAWrongClockExpiresNothing() {
    varve.snapshots().create(at("a"), "soon", SnapshotKindChoice.AUTO);
    varve.schedules().expire(at("a@soon"), now.plus(Duration.ofDays(3)));
    for (int i = 0; i < 2; i++) {
      pass(Duration.ofDays(3000));
      assertThat(upkeep()).extracting(UpkeepEvent::kind).containsExactly(Kind.NOTE);
    }
    pass(Duration.ofDays(1));
    upkeep();
    assertThat(names("a")).isEmpty();
  }

  @Test
  void aJumpJustPastTheUndeletePeriodFreesNothingForADay() {
    varve.snapshots().create(at("a"), "s", SnapshotKindChoice.AUTO);
    varve.snapshots().delete(List.of(at("a@s")), Duration.ofDays(7));
    upkeep();
    for (int left : new int[] {1, 0}) {
      pass(left == 1 ? Duration.ofDays(7).plusHours(1) : Duration.ofDays(1));
      upkeep();
      varve.jobs().runAll(null);
      assertThat(varve.snapshots().deleted(null)).hasSize(left);
    }
  }

  @Test
  void aFailureToFreeDeletedSnapshotsIsReported() {
    varve.snapshots().create(at("a"), "s", SnapshotKindChoice.AUTO);
    varve.snapshots().delete(List.of(at("a@s")), Duration.ofHours(1));
    pass(Duration.ofHours(2));
    Varve failing =
        Varve.open(
            bed.config
                .withClock(() -> now)
                .withSteps((_, _) -> {
                  throw new StoreException(ProblemCode.IO_ERROR, "bad sector", "", null);
                }));
    List<String> reasons = new ArrayList<>();

    failing.jobs().runAll(null, (_, e) -> reasons.add(e.reason()));

    assertThat(reasons).containsExactly("bad sector");
  }

  @Test
  void anUnreadableScheduleFailsAndLeavesItsDiskAlone() throws Exception {
    schedule("a", "24h");
    live(Duration.ofHours(2));
    schedule("p", "1h");
    bed.changeRows(tx -> {
      DiskRow disk = tx.disksNamed("a").getFirst();
      ScheduleRow.ROWS.in(tx, disk.pool()).put(new ScheduleRow(disk.id(), "keep=24q every=1h"));
    });
    List<UpkeepEvent> events = new ArrayList<>();

    varve.schedules().run(null, false, events::add, Schedules.Hooks.NONE);

    assertThat(events)
        .extracting(event -> event.kind() + " " + event.subject())
        .containsExactly("FAILED p/a", "TAKEN p/b");
    assertThat(names("a")).hasSize(2);
    assertThat(varve.schedules().unreadable()).singleElement().asString().startsWith("p/a: ");
  }

  private static final class Died extends Error {
    private static final long serialVersionUID = 1L;
  }

  /// Right after the snapshot, or in the middle of it.
  @ParameterizedTest
  @ValueSource(strings = {"commit", "never"})
  void aRunThatDiedLeavesNoSnapshotWithoutAnOwner(String before) {
    schedule("a", "1h");
    schedule("b", "1h");
    AtomicInteger taken = new AtomicInteger();
    Varve dying =
        Varve.open(
            bed.config
                .withClock(() -> now)
                .withZone(ZoneOffset.UTC)
                .withSteps((_, step) -> {
                  if (step.equals(before) || taken.incrementAndGet() > 4) {
                    throw new Died();
                  }
                }));
    assertThatThrownBy(() -> dying.schedules().run(null, false, _ -> {}, Schedules.Hooks.NONE))
        .isInstanceOf(Died.class);
    live(Duration.ofHours(3));
    assertThat(names("a")).hasSize(1);
  }

  @Test
  void aSecondHomeNeitherRepeatsNorMissesASnapshotWhereverTheFirstOneDies(@TempDir Path other) {
    schedule("a", "48h");
    try (TestBed second = new TestBed(other);
        Varve there = Varve.open(second.config.withClock(() -> now).withZone(ZoneOffset.UTC))) {
      there.pools().rescan(bed.folder);
      boolean died = true;
      for (int cut = 0; died; cut++, pass(Duration.ofHours(1))) {
        bed.write("a", 0, ++written, 512);
        AtomicInteger left = new AtomicInteger(cut);
        Varve dying =
            Varve.open(
                bed.config
                    .withClock(() -> now)
                    .withZone(ZoneOffset.UTC)
                    .withSteps((_, _) -> {
                      if (left.getAndDecrement() == 0) {
                        throw new Died();
                      }
                    }));
        try {
          dying.schedules().run(null, false, _ -> {}, Schedules.Hooks.NONE);
          died = false;
          // Otherwise the second home would skip the disk as unchanged.
          bed.write("a", 0, ++written, 512);
        } catch (Died _) {
          assertThat(left).hasValue(-1);
        }

        there
            .schedules()
            .run(
                null,
                false,
                event -> assertThat(event.kind()).isEqualTo(Kind.TAKEN),
                Schedules.Hooks.NONE);

        assertThat(names("a")).hasSize(cut + 1);
        assertThat(there.schedules().list().getFirst().snapshots()).isEqualTo(cut + 1);
      }
    }
  }

  @Test
  void aFullStoreGetsNoMoreSnapshots() {
    Keep keep = Keep.parse("24h");
    varve
        .schedules()
        .set(new Schedule(varve.schedules().subject("p"), keep, Cadence.HOURLY, 1, false));
    List<UpkeepEvent> events = upkeep();
    assertThat(events).extracting(UpkeepEvent::kind).containsExactly(Kind.FULL, Kind.FULL);
    assertThat(events.getFirst().text()).contains("full, and its schedule stops at 1%");
    assertThat(names("a")).isEmpty();
    assertThat(varve.schedules().list().getFirst().problem()).contains("no snapshots are taken");
  }

  @Test
  void schedulesMoveWithTheirPool(@TempDir Path elsewhere) throws Exception {
    schedule("p", "24h,7d");
    schedule("a", "3");
    upkeep();
    varve.pools().forget("p", true);
    Path there = elsewhere.resolve("moved");
    Files.move(bed.folder, there);
    varve.pools().rescan(there);
    assertThat(varve.schedules().list())
        .extracting(ScheduleView::schedule)
        .extracting(each -> each.subject() + " " + each.keep())
        .containsExactly("pool p 24h,7d", "disk p/a 3");
    assertThat(varve.schedules().list().getFirst().snapshots()).isEqualTo(1);
  }

  @Test
  void snapshotsExpireAndAreDescribed() {
    varve.snapshots().create(at("a"), "soon", SnapshotKindChoice.AUTO);
    varve.snapshots().create(at("a"), "held", SnapshotKindChoice.AUTO);
    varve.schedules().describe(at("a@soon"), "before the upgrade");
    varve.schedules().expire(at("a@soon"), now.plus(Duration.ofDays(3)));
    varve.schedules().expire(at("a@held"), now.plus(Duration.ofDays(3)));
    varve.snapshots().hold(at("a@held"), "ann", "");
    SnapshotView soon = varve.snapshots().show(at("a@soon"));
    assertThat(varve.schedules().remarks(at("a")).get(soon.id()).text())
        .isEqualTo("before the upgrade");
    for (int i = 0; i < 5; i++) {
      pass(Duration.ofHours(14));
      upkeep();
    }
    assertThat(names("a")).containsExactlyInAnyOrder("soon", "held");
    pass(Duration.ofHours(2));
    upkeep();
    assertThat(names("a")).containsExactly("held");
    assertThat(varve.schedules().remarks(at("a"))).hasSize(1);
  }

  @Test
  void aDryRunChangesNothing() {
    schedule("a", "1h");
    live(Duration.ofHours(1));
    List<String> before = names("a");
    pass(Duration.ofHours(1));
    bed.write("a", 0, 7, 512);
    List<UpkeepEvent> events = new ArrayList<>();
    varve.schedules().run("p", true, events::add, Schedules.Hooks.NONE);
    assertThat(events).extracting(UpkeepEvent::text).containsExactly("would take a snapshot");
    assertThat(names("a")).isEqualTo(before);
  }

  @Test
  void namesThatMeanNothingOrTwoThingsAreRefused() {
    varve.disks().create("p", "p", io.varve.engine.model.DiskSpec.of(MIB));
    assertThatThrownBy(() -> varve.schedules().subject("p"))
        .isInstanceOf(InvalidRequestException.class)
        .hasMessageContaining("pool:p or disk:p");
    assertThat(varve.schedules().subject("p/").kind().name()).isEqualTo("POOL");
    assertThatThrownBy(() -> varve.schedules().subject("nobody"))
        .isInstanceOf(NotFoundException.class);
  }
}
