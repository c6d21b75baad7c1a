// SPDX-License-Identifier: Apache-2.0
package io.varve.vm.libvirt;

import static org.assertj.core.api.Assertions.assertThat;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

class DomainLogTest {
  private static final String START =
      "2026-01-02 03:04:05.678+0000: starting up libvirt version: 9.0.0\n-uuid own \\\n";
  private static final String STOP = "2026-01-02 03:04:06.678+0000: shutting down, reason=";
  private static final String SAVE = START + STOP + "saved\nqemu: terminating on signal 15\n";

  @TempDir Path folder;

  private boolean endsInSave(String text, String uuid) throws IOException {
    return new DomainLog(Files.writeString(folder.resolve("log"), text)).endsInSave(uuid);
  }

  @Test
  void onlyTheLastRunOfTheSameDomainCounts() throws IOException {
    assertThat(endsInSave(SAVE, "own")).isTrue();
    assertThat(endsInSave(SAVE, "successor")).isFalse();
    assertThat(endsInSave(SAVE + START + STOP + "destroyed\n", "own")).isFalse();
    assertThat(endsInSave(SAVE + START, "own")).as("a power failure").isFalse();
    assertThat(endsInSave("", "own")).isFalse();
  }

  @Test
  void theQemuVersionIsThatOfTheLastStart() throws IOException {
    String start =
        START.replace("9.0.0", "9.0.0, package: 4 (Debian), qemu version: %s, kernel: 6.1.0");
    DomainLog log = new DomainLog(Files.writeString(folder.resolve("log"), SAVE));
    assertThat(log.qemuVersion()).isZero();

    Files.writeString(
        log.file(), start.formatted("10.0.2") + start.formatted("7.2.22Debian 1:7.2"));
    assertThat(log.qemuVersion()).isEqualTo(7_002_022);
  }

  @Test
  void aRestoreSupersedesOnlyTheSaveBeforeIt() throws IOException {
    DomainLog log = new DomainLog(Files.writeString(folder.resolve("log"), SAVE));

    assertThat(log.supersedeSave("successor")).isFalse();
    assertThat(log.supersedeSave("own")).isTrue();
    assertThat(log.supersedeSave("own")).isFalse();
    assertThat(log.endsInRestore()).isTrue();
    Files.writeString(log.file(), Files.readString(log.file()) + SAVE);
    assertThat(log.endsInRestore()).isFalse();
  }

  @Test
  void aFailedStartDoesNotHideAMigration() throws IOException {
    String migrated = START + STOP + "migrated\n";
    DomainLog log = new DomainLog(folder.resolve("log"));
    Files.writeString(log.file(), migrated + START + STOP + "failed\n");
    assertThat(log.lastStop("own")).isEqualTo("migrated");
    Files.writeString(log.file(), migrated + START + STOP + "destroyed\n");
    assertThat(log.lastStop("own")).isEqualTo("destroyed");
  }
}
