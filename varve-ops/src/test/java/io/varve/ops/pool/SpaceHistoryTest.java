// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.pool;

import static org.assertj.core.api.Assertions.assertThat;

import io.varve.api.Observer;
import io.varve.api.Role;
import io.varve.api.schedule.RunUpkeep;
import io.varve.api.schedule.ScheduleOperations;
import io.varve.api.system.SpaceSample;
import io.varve.api.system.SystemOperations;
import io.varve.api.system.SystemRequest;
import io.varve.ops.OpsBed;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.time.Instant;
import java.util.List;
import java.util.UUID;
import java.util.stream.IntStream;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

class SpaceHistoryTest {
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

  private List<String> upkeepAfter(int hours, boolean dryRun) {
    now = now.plus(Duration.ofHours(hours));
    var response =
        bed.dispatcher()
            .client(OpsBed.ADMIN)
            .call(ScheduleOperations.UPKEEP, new RunUpkeep(null, dryRun), Observer.NONE);
    assertThat(response.result().ok()).isTrue();
    return response.warnings();
  }

  private List<SpaceSample> seenWith(String pool) {
    return bed.call(
        OpsBed.token(Role.VIEWER, pool), SystemOperations.SPACE_HISTORY, new SystemRequest());
  }

  @Test
  void upkeepSamplesEverySixHoursAndATokenSeesOnlyItsPools() {
    upkeepAfter(0, false);
    bed.write("main/shop", 0, 1 << 20);
    upkeepAfter(5, false);
    upkeepAfter(1, false);
    upkeepAfter(6, true);

    List<SpaceSample> samples = seenWith("main");
    assertThat(samples).extracting(SpaceSample::pool).containsExactly("main", "main");
    assertThat(samples.getLast().usedBytes() - samples.getFirst().usedBytes())
        .isGreaterThanOrEqualTo(1 << 20);
  }

  @Test
  void aFullHistoryLosesOnlyItsOldestSampleAndDamagedLines() throws IOException {
    UUID id = bed.varve().pools().show("main").id();
    Files.write(
        folder.resolve("home/space-history"),
        IntStream.rangeClosed(0, 360)
            .mapToObj(i -> i == 0 ? "damaged" : i + " " + id + " 1 1")
            .toList());

    assertThat(upkeepAfter(0, false)).anyMatch(each -> each.contains("damaged lines"));

    assertThat(seenWith("main"))
        .extracting(SpaceSample::time)
        .hasSize(360)
        .startsWith(Instant.ofEpochSecond(2))
        .endsWith(now);
    assertThat(upkeepAfter(0, false)).noneMatch(each -> each.contains("damaged lines"));
  }

  @Test
  void anUnusableFileDoesNotFailUpkeep() throws IOException {
    Files.createDirectory(folder.resolve("home/space-history"));

    assertThat(upkeepAfter(0, false)).anyMatch(each -> each.contains("cannot update"));
  }
}
