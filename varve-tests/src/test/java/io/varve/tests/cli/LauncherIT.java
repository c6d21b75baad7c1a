// SPDX-License-Identifier: Apache-2.0
package io.varve.tests.cli;

import static org.assertj.core.api.Assertions.assertThat;
import static org.junit.jupiter.api.Assumptions.assumeTrue;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

/// The program as it is packaged: started by its launcher, from modules, as a process of its own.
@Tag("slow")
class LauncherIT {
  @TempDir Path folder;
  private PackagedProgram program;

  @BeforeEach
  void packaged() {
    program = new PackagedProgram(folder);
  }

  private PackagedProgram.Ran bash(String line) throws IOException, InterruptedException {
    return program.bash(line);
  }

  @Test
  void everyModuleItNeedsIsThere() throws Exception {
    PackagedProgram.Ran ran =
        bash(
            """
            set -e
            varve pool create main %s/main
            varve disk create d 64M
            printf abc | varve disk write d 1M
            varve snapshot create d@one
            varve disk read d@one 1M 3
            """
                .formatted(folder));
    assertThat(ran.code()).as(ran.err()).isZero();
    assertThat(ran.out()).endsWith("abc");
    assertThat(ran.err()).isEmpty();
  }

  @Test
  void endsSilentlyWhenItsReaderLeaves() throws Exception {
    PackagedProgram.Ran ran = bash("varve completion | head -n 1");
    assertThat(ran.code()).isZero();
    assertThat(ran.err()).isEmpty();
  }

  @Test
  void endsSilentlyWhenTheReaderOfADiskLeaves() throws Exception {
    PackagedProgram.Ran ran =
        bash(
            """
            varve pool create main %s/main && varve disk create d 64M >/dev/null || exit 9
            varve disk read d 0 64M | head -c 100 | wc -c
            """
                .formatted(folder));
    assertThat(ran.out().strip()).endsWith("100");
    assertThat(ran.err()).isEmpty();
  }

  @Test
  void saysWhenStandardOutputIsFull() throws Exception {
    PackagedProgram.Ran ran = bash("varve completion > /dev/full");
    assertThat(ran.code()).isEqualTo(1);
    assertThat(ran.err())
        .containsOnlyOnce("could not be written: No space left on device")
        .contains("cure: free some space")
        .doesNotContain("\tat ");
  }

  /// On a system that speaks another language than the program.
  @Test
  void knowsWhatTheSystemTellsInGerman() throws Exception {
    assumeTrue(
        Files.exists(Path.of("/usr/share/i18n/locales/de_DE")), "there are no locales to make");
    PackagedProgram.Ran ran =
        bash(
            """
            localedef -i de_DE -f UTF-8 %1$s/de_DE.UTF-8 || exit 9
            export LOCPATH=%1$s LANG=de_DE.UTF-8
            varve completion | head -n 1
            varve completion >/dev/full
            """
                .formatted(folder));
    assertThat(ran.err())
        .contains("varve: the output could not be written: No space left")
        .doesNotContain("internal error");
  }

  @Test
  void refusesWhatNeedsAYesWhenNobodyIsThere() throws Exception {
    bash("varve pool create main %s/main && varve disk create d 64M".formatted(folder));
    PackagedProgram.Ran ran = bash("varve disk delete d");
    assertThat(ran.code()).isEqualTo(2);
    assertThat(ran.err()).contains("--yes");
    assertThat(bash("varve disk delete d --yes").code()).isZero();
  }

  /// Cron and containers set no locale, and users set some that the machine does not have.
  @ParameterizedTest
  @ValueSource(
      strings = {
        "LC_ALL=C",
        "LC_ALL=",
        "LC_ALL=xx_YY.UTF-8",
        "LC_ALL=C.UTF-8",
        "LANG=xx_YY.UTF-8",
        "LANG=C.UTF-8 LC_CTYPE=UTF-8",
        "LANG=C.UTF-8 LC_TIME=xx_YY.UTF-8"
      })
  void readsPathsAndNamesOfAnyLanguage(String locale) throws Exception {
    Path pool = folder.resolve("Müller 数据");
    String out =
        program.ok(
            """
            unset LANG LC_ALL LC_CTYPE; export %s
            varve pool create größe '%s'
            varve disk create größe/数据库 40GB
            varve snapshot create 数据库@до-обновления
            varve snapshot list 数据库 -H
            varve disk show $'gro\\xcc\\x88ße/数据库' -H
            """
                .formatted(locale, pool));
    assertThat(pool).isDirectory();
    assertThat(out).contains("größe/数据库", "40 GiB", "до-обновления");
  }

  @Test
  void whatWasMadeWithOtherDigitsOpensAgain() throws Exception {
    String out =
        program.ok(
            """
            export JAVA_TOOL_OPTIONS='-Duser.language=ar -Duser.country=EG'
            varve pool create main %s/main
            varve disk create d 64M
            varve snapshot create d@one
            unset JAVA_TOOL_OPTIONS
            varve pool rescan %s/main
            varve disk show d -p
            """
                .formatted(folder, folder));
    assertThat(out).contains("67108864", "1 snapshot").doesNotContainPattern("[٠-٩]");
  }
}
