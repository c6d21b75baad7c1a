// SPDX-License-Identifier: Apache-2.0
package io.varve.tests.cli;

import static org.assertj.core.api.Assertions.assertThat;

import java.nio.file.Files;
import java.nio.file.Path;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/// The demo is the main job on real input; its verdicts are e2fsck's and QEMU's.
@Tag("slow")
class DemoIT {
  @TempDir Path folder;

  @Test
  void everyVerdictIsGood() {
    Cli.Result result =
        new Cli(folder.resolve("home")).run("demo", "--dir", folder.resolve("demo").toString());
    assertThat(result.code()).as(result.out() + result.err()).isZero();
    assertThat(result.out())
        .contains(" 0 failed")
        .contains("you are here")
        .contains("the guest restarted")
        .contains("without a boot")
        .contains("first change after snapshot")
        .doesNotContain("✗");
    assertThat(result.out().lines().filter(line -> !line.contains(folder.toString())))
        .as("fits a hundred columns")
        .allMatch(line -> line.length() <= 100);
  }

  @Test
  void doesNotWorkInAFolderOfSomeoneElse() throws Exception {
    Files.writeString(folder.resolve("mine"), "mine");
    assertThat(new Cli(folder.resolve("home")).refused(2, "demo", "--dir", folder.toString()).err())
        .contains("is not empty");
    assertThat(folder.resolve("mine")).hasContent("mine");
  }
}
