// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.schedule;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatExceptionOfType;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.assertj.core.api.Assertions.tuple;

import io.varve.api.ApiException;
import io.varve.api.Role;
import io.varve.api.audit.AuditRecord;
import io.varve.api.copy.CopyOperations;
import io.varve.api.copy.SendDisks;
import io.varve.api.schedule.ListSchedules;
import io.varve.api.schedule.PreviewRetention;
import io.varve.api.schedule.RemoveSchedule;
import io.varve.api.schedule.RunUpkeep;
import io.varve.api.schedule.ScheduleOperations;
import io.varve.api.schedule.SetSchedule;
import io.varve.api.schedule.UpkeepReport;
import io.varve.engine.DiskAddress;
import io.varve.engine.DiskSession;
import io.varve.ops.OpsBed;
import io.varve.ops.auth.Caller;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.time.Instant;
import java.util.List;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

class ScheduleHandlersTest {
  private static final DiskAddress SHOP = DiskAddress.parse("main/shop");

  @TempDir Path folder;
  private Instant now = Instant.parse("2026-03-02T10:05:00Z");
  private OpsBed bed;

  @BeforeEach
  void open() throws IOException {
    bed = new OpsBed(folder, () -> now);
    bed.pool("main", "shop");
    bed.pool("usb");
  }

  @AfterEach
  void close() {
    bed.close();
  }

  private static SetSchedule hourly(String what) {
    return new SetSchedule(what, "1h", null, "100", null, null, null, null);
  }

  private UpkeepReport upkeepInAnHour(boolean dryRun) {
    now = now.plus(Duration.ofHours(1));
    try (DiskSession disk = bed.varve().data().open(SHOP, true)) {
      disk.write(0, ByteBuffer.wrap(now.toString().getBytes(StandardCharsets.UTF_8)));
    }
    return bed.call(ScheduleOperations.UPKEEP, new RunUpkeep(null, dryRun));
  }

  private List<AuditRecord> scheduled() throws IOException {
    return bed.dispatcher().audit().read(0, 100).records().stream()
        .filter(record -> record.channel().name().equals("SCHEDULE"))
        .toList();
  }

  @Test
  void snapshotsAndDeletesAreAuditedWithTheirScheduleAsTheActor() throws IOException {
    bed.call(ScheduleOperations.SET, hourly("main"));
    upkeepInAnHour(true);
    assertThat(scheduled()).isEmpty();
    String first = "main/shop@" + upkeepInAnHour(false).events().getFirst().snapshots().getFirst();
    bed.call(ScheduleOperations.SET, hourly("main/shop"));
    String second = "main/shop@" + upkeepInAnHour(false).events().getFirst().snapshots().getFirst();

    assertThat(scheduled())
        .allMatch(record -> record.pools().equals(List.of("main")))
        .extracting(AuditRecord::actor, AuditRecord::operation, AuditRecord::subject)
        .containsExactly(
            tuple("schedule pool:main", "createSnapshot", first),
            tuple("schedule disk:main/shop", "createSnapshot", second),
            tuple("schedule disk:main/shop", "deleteSnapshot", first));
  }

  @Test
  void replicationIsAuditedWhetherItSucceedsOrFails() throws IOException {
    bed.call(
        CopyOperations.SEND, new SendDisks("main/shop", "usb", true, false, null, false, false));
    assertThat(upkeepInAnHour(false).ok()).isTrue();
    Files.move(folder.resolve("usb"), folder.resolve("unplugged"));
    assertThat(upkeepInAnHour(false).exitCode()).isEqualTo(1);

    assertThat(scheduled())
        .filteredOn(record -> record.operation().equals("sendDisks"))
        .extracting(AuditRecord::actor, AuditRecord::pools, record -> record.problem() == null)
        .containsExactly(
            tuple("replication to usb", List.of("main"), true),
            tuple("replication to usb", List.of("main"), false));
  }

  @Test
  void anOperatorSchedulesADiskButNotAPool() {
    Caller operator = OpsBed.token(Role.OPERATOR);
    bed.call(ScheduleOperations.SET, hourly("main"));
    assertThat(bed.call(operator, ScheduleOperations.SET, hourly("main/shop")).created()).isTrue();
    assertThatThrownBy(() -> bed.call(operator, ScheduleOperations.SET, hourly("main")))
        .hasMessageContaining("requires the role admin");
    assertThatThrownBy(
            () -> bed.call(operator, ScheduleOperations.REMOVE, new RemoveSchedule("main")))
        .hasMessageContaining("requires the role admin");
    assertThat(bed.call(ScheduleOperations.LIST, new ListSchedules("shop", 5, null)).total())
        .isEqualTo(1);
  }

  @Test
  void aPreviewRefusesARuleThatIsInvalidOrTooLong() {
    assertThat(
            bed.call(ScheduleOperations.PREVIEW_RETENTION, new PreviewRetention("7 days", null))
                .snapshots())
        .hasSize(7);
    for (String keep : List.of("often", "20000h")) {
      assertThatExceptionOfType(ApiException.class)
          .isThrownBy(() ->
              bed.call(ScheduleOperations.PREVIEW_RETENTION, new PreviewRetention(keep, null)))
          .matches(e -> e.is("usage"));
    }
  }
}
