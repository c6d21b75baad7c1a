// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.life;

import static org.assertj.core.api.Assertions.assertThat;

import io.varve.api.protection.ProtectionOperations;
import io.varve.api.recovery.RestoreHost;
import io.varve.api.recovery.RestoreOperations;
import io.varve.api.schedule.ScheduleOperations;
import io.varve.api.snapshot.SnapshotOperations;
import io.varve.api.system.AttentionItem;
import io.varve.api.system.FindingCode;
import io.varve.api.system.Fix;
import io.varve.api.vm.VmOperations;
import io.varve.engine.DiskAddress;
import io.varve.engine.model.SnapshotView;
import io.varve.testkit.MemoryFolder;
import java.io.IOException;
import java.nio.file.Path;
import java.time.Duration;
import java.time.Instant;
import java.util.List;
import java.util.Map;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import org.junit.jupiter.params.provider.ValueSource;

/// A VM keeps three daily states on its host, in a pool and in a repository. Its content is the
/// number of the night.
@Tag("essential")
@Tag("slow")
final class WrongClockTest {
  private static final List<String> DESTINATIONS = List.of("repo::a", RetentionSite.POOL);

  @TempDir(factory = MemoryFolder.class)
  Path root;

  private RetentionSite site;
  private int night;

  @BeforeEach
  void protect() throws IOException {
    site = new RetentionSite(root);
    Guest.create(site.host, "main", "db", "db", List.of("db"));
    site.write("db", 0);
    site.call(
        ProtectionOperations.PROTECT,
        Map.of("vm", "db", "keep", "3d", "destKeep", "3d", "to", DESTINATIONS));
    nights(2);
  }

  @AfterEach
  void close() throws IOException {
    site.close();
  }

  private void nights(int count) throws IOException {
    for (int i = 0; i < count; i++) {
      site.nextDay();
      site.write("db", ++night);
      site.call(ScheduleOperations.UPKEEP, Map.of());
    }
  }

  private void wrongNight(int days) throws IOException {
    site.skew = Duration.ofDays(days);
    nights(1);
    site.skew = Duration.ZERO;
  }

  private List<SnapshotView> snapshots() {
    return site.host.varve.snapshots().list(DiskAddress.disk("main", "db"));
  }

  private List<AttentionItem> futureDates() {
    return site.call(ProtectionOperations.STATUS, Map.of()).attention().stream()
        .filter(item -> item.code() == FindingCode.FUTURE_DATE)
        .toList();
  }

  @ParameterizedTest
  @ValueSource(ints = {365, -1_000})
  void aWrongRunDeletesNothingThatIsPromised(int days) throws IOException {
    List<SnapshotView> before = snapshots();

    // On the day of the last correct run, which leaves all three days promised.
    site.skew = Duration.ofDays(days);
    site.write("db", 3);
    site.call(ScheduleOperations.UPKEEP, Map.of());
    site.call(ScheduleOperations.UPKEEP, Map.of());
    site.skew = Duration.ZERO;

    assertThat(snapshots())
        .extracting(SnapshotView::id)
        .hasSize(4)
        .startsWith(before.getFirst().id());
    for (String to : DESTINATIONS) {
      assertThat(site.restorable(to, "db")).as(to).containsExactly(0, 1, 2, 3);
    }
  }

  @ParameterizedTest
  @ValueSource(ints = {365, -1_000})
  void laterStatesHaveTheirTrueDatesAndTheMisdatedOneExpires(int days) throws IOException {
    wrongNight(days);
    String misdated = snapshots().getLast().name();
    nights(2);

    List<String> names = snapshots().stream().map(SnapshotView::name).toList();
    assertThat(names.reversed().indexOf(misdated)).isEqualTo(2);
    assertThat(Duration.between(snapshots().getLast().created(), site.now()).abs())
        .isLessThan(Duration.ofMinutes(1));
    assertThat(site.host.varve.vms().show("db").snapshots())
        .extracting(each -> each.name())
        .isEqualTo(names);
    assertThat(site.call(VmOperations.TIMELINE, Map.of("vm", "db")).states())
        .extracting(each -> each.name())
        .endsWith(misdated, names.get(names.size() - 2), names.getLast());
    for (String to : DESTINATIONS) {
      assertThat(site.restorable(to, "db")).as(to).endsWith(3, 4, 5);
    }

    nights(2);
    assertThat(site.restorable("repo::a", "db")).containsExactly(5, 6, 7);
    assertThat(futureDates()).isEmpty();
    assertThat(site.host.problems()).isEmpty();
  }

  @ParameterizedTest
  @CsvSource({
    "repo::a, 365, 12, 4",
    "vault, 365, 12, 4",
    "repo::a, -1000, 60, 2",
    "vault, -1000, 60, 2"
  })
  void aRestoreSelectsByTheTrueTime(String from, int days, int hoursAgo, int expected)
      throws IOException {
    wrongNight(days);
    nights(2);
    Instant before = site.now().minus(Duration.ofHours(hoursAgo));

    site.loseHost();
    site.host.call(
        RestoreOperations.RESTORE_HOST,
        RestoreHost.of(from, "main").libvirt(site.host.libvirt.uri()).before(before).build());

    assertThat(RetentionSite.serial(site.host.libvirt.find("db"))).isEqualTo(expected);
  }

  @Test
  void deletingByAgeOrCountSparesASnapshotThatOnlyLooksOld() throws IOException {
    wrongNight(-1_000);
    nights(1);
    String misdated = "main/db@" + snapshots().reversed().get(1).name();

    for (Map<String, ?> request :
        List.of(
            Map.of("match", List.of("vm:db"), "olderThan", "30d"),
            Map.of("match", List.of("vm:db"), "keep", "2"))) {
      assertThat(site.call(SnapshotOperations.SELECT, request).snapshots())
          .doesNotContain(misdated);
    }
  }

  @Test
  void statusReportsAFutureDateUntilItsFixesHaveRun() throws IOException {
    wrongNight(365);

    Fix take = futureDates().getFirst().fix();
    assertThat(take.operationId()).isEqualTo(VmOperations.SNAPSHOT.id());
    site.call(VmOperations.SNAPSHOT, take.arguments());
    site.call(ScheduleOperations.UPKEEP, Map.of());
    Fix delete = futureDates().getFirst().alternatives().getFirst();
    assertThat(delete.operationId()).isEqualTo(VmOperations.DELETE_SNAPSHOT.id());
    site.call(VmOperations.DELETE_SNAPSHOT, delete.arguments());

    assertThat(futureDates()).isEmpty();
  }
}
