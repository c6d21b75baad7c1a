// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.audit;

import static org.assertj.core.api.Assertions.assertThat;

import io.varve.api.Channel;
import io.varve.api.audit.AuditRecord;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardOpenOption;
import java.nio.file.attribute.PosixFilePermissions;
import java.time.Duration;
import java.time.Instant;
import java.util.ArrayList;
import java.util.List;
import java.util.stream.Stream;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

class AuditLogTest {
  @TempDir Path home;

  private static AuditRecord record(int number) {
    return record(number, Instant.EPOCH);
  }

  private static AuditRecord record(int number, Instant time) {
    return new AuditRecord(
        0,
        time,
        "r",
        "ann",
        Channel.COMMAND,
        "test",
        "s" + number,
        List.of(),
        AuditRecord.Outcome.SUCCEEDED,
        null,
        null,
        List.of());
  }

  @Test
  void onlyTheOwnerCanReadTheLogAndItsRotatedFiles() throws IOException {
    AuditLog log = new AuditLog(home, 1);
    log.append(record(1));
    log.append(record(2));

    try (Stream<Path> files = Files.walk(home.resolve("audit"))) {
      assertThat(files)
          .hasSize(4)
          .allSatisfy(file ->
              assertThat(PosixFilePermissions.toString(Files.getPosixFilePermissions(file)))
                  .endsWith("------"));
    }
  }

  @Test
  void aReaderResumesAfterAnyRecordAcrossFiles() throws IOException {
    AuditLog log = new AuditLog(home, 500);
    List<Long> ids = new ArrayList<>();
    for (int i = 0; i < 20; i++) {
      ids.add(log.append(record(i)));
    }

    for (int i = 0; i < ids.size(); i++) {
      AuditLog.Page page = log.read(ids.get(i) + 1, 100);
      assertThat(page.records()).extracting(AuditRecord::id).isEqualTo(ids.subList(i + 1, 20));
      assertThat(page.unreadable()).isZero();
      assertThat(page.next()).isEqualTo(log.end());
    }
    assertThat(log.read(log.read(0, 7).next(), 1).records().getFirst().subject()).isEqualTo("s7");
  }

  @Test
  void deletesFilesOnlyIfTheLogIsFullAndTheyAreOld() throws IOException {
    AuditLog log = new AuditLog(home, 1);
    for (int i = 0; i < 20; i++) {
      log.append(record(i, Instant.now().plus(Duration.ofDays(29))));
    }
    assertThat(log.read(0, 100).records()).hasSize(20);

    log.append(record(20, Instant.now().plus(Duration.ofDays(31))));

    assertThat(log.read(0, 100).records())
        .hasSize(16)
        .first()
        .extracting(AuditRecord::id)
        .isEqualTo(log.start());
  }

  @Test
  void anIncompleteLineHidesNoLaterRecord() throws IOException {
    AuditLog log = new AuditLog(home);
    log.append(record(1));
    Files.writeString(
        home.resolve("audit/0000000000000001.jsonl"), "{\"id\":", StandardOpenOption.APPEND);
    assertThat(log.read(0, 100).unreadable()).isZero();
    long id = log.append(record(2));

    assertThat(log.read(0, 100).records()).extracting(AuditRecord::id).containsExactly(1L, id);
    assertThat(log.read(0, 100).unreadable()).isOne();
  }
}
