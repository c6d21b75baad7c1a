// SPDX-License-Identifier: Apache-2.0
package io.varve.tests.dist;

import static org.assertj.core.api.Assertions.assertThat;

import io.varve.testkit.ToolRun;
import io.varve.tests.Checkout;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.regex.MatchResult;
import java.util.regex.Pattern;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

class ReleaseCheckTest {
  private static final String RUNS = "dev/release-runs.sh";

  @TempDir Path checkout;

  @Test
  void theRunsNameEveryClassThatNeedsAPropertyAndNoUnknownOne() throws IOException {
    List<String> named =
        Pattern.compile("\\b[A-Z]\\w*[a-z](IT|Test)\\b")
            .matcher(Files.readString(Checkout.root().resolve(RUNS)))
            .results()
            .map(MatchResult::group)
            .toList();
    Pattern condition = Pattern.compile("^ *@EnabledIfSystemProperty", Pattern.MULTILINE);
    List<String> all = new ArrayList<>();
    List<String> conditional = new ArrayList<>();
    for (Path file : Checkout.javaFiles()) {
      all.add(file.getFileName().toString().replace(".java", ""));
      if (condition.matcher(Files.readString(file)).find()) {
        conditional.add(all.getLast());
      }
    }

    assertThat(conditional).isNotEmpty().isSubsetOf(named);
    assertThat(named).isSubsetOf(all);
  }

  @Test
  void onlyTheRunsThatHaveNotPassedAreRepeated() throws IOException {
    create(
        """
        fails_early() { test -e target/fixed; true; }
        entry first 'counts' sh -c 'echo >>target/count'
        entry second 'fails' fails_early
        entry third 'is interrupted' eval 'test -e target/fixed || kill -9 $PPID'
        """);

    assertThat(check().exit()).isEqualTo(137);
    assertThat(check("--table").out())
        .contains("counts | passed |", "fails | failed |", "is interrupted | not run |");
    assertThat(check("first", "second").exit()).isEqualTo(1);
    Files.createFile(checkout.resolve("target/fixed"));

    assertThat(check().ok().out())
        .contains("fails | passed, but 2 failed before |")
        .doesNotContain("not run");
    assertThat(checkout.resolve("target/count")).hasSize(1);
  }

  @Test
  void aResultBelongsToTheCodeThatItWasRunOn() throws IOException {
    create("entry first 'counts' sh -c 'echo >>target/count'\n");
    check().ok();
    Files.writeString(checkout.resolve("code"), "changed");

    assertThat(check().exit()).as("uncommitted").isEqualTo(2);
    commit();
    assertThat(check("--table").out()).contains("counts | outdated: passed on ");
    check().ok();

    assertThat(checkout.resolve("target/count")).hasSize(2);
  }

  @ParameterizedTest
  @ValueSource(
      strings = {
        "touch New.java",
        "echo >>.gitignore; git checkout -q .gitignore; touch -d tomorrow .gitignore"
      })
  void aRunDuringWhichTheCodeChangesHasNoResult(String change) throws IOException {
    create("entry first 'edits' eval '%s'\n".formatted(change));

    assertThat(check().exit()).isEqualTo(1);
    assertThat(check("--table").out()).contains("edits | not run |");
  }

  @Test
  void anInterruptionStopsTheRunAndRecordsNoResult() throws IOException {
    create(
        """
        ends_well() { trap 'touch target/stopped; exit 0' TERM; kill $PPID; for _ in {1..300}; do sleep 0.1; done; }
        entry first 'waits' ends_well
        """);

    assertThat(check().exit()).isEqualTo(130);
    assertThat(checkout.resolve("target/stopped")).exists();
    assertThat(check("--table").out()).contains("waits | not run |");
  }

  @Test
  void theNameOfASplitRunSelectsItsParts() throws IOException {
    create("entry a-1 one true\nentry a-2 two true\nentry b three true\nentry b-1 four true\n");

    assertThat(check("a", "b").ok().out())
        .contains("one | passed", "two | passed", "three | passed", "four | not run");
  }

  @Test
  void anEmptyNameStartsNothing() throws IOException {
    create("entry first 'succeeds' true\n");

    assertThat(check("").exit()).isEqualTo(2);
  }

  private void create(String runs) throws IOException {
    Files.createDirectory(checkout.resolve("dev"));
    Files.copy(Checkout.root().resolve("dev/release-check"), checkout.resolve("dev/release-check"));
    Files.writeString(checkout.resolve(RUNS), runs);
    Files.writeString(checkout.resolve(".gitignore"), "target/\n");
    commit();
  }

  private void commit() throws IOException {
    String script =
        "git init -q && git add . && git -c user.name=t -c user.email=t@t.invalid"
            + " -c commit.gpgsign=false commit -qm t";
    ToolRun.of(List.of("sh", "-c", script), checkout, "").ok();
  }

  private ToolRun check(String... arguments) throws IOException {
    List<String> command = new ArrayList<>(List.of("bash", "dev/release-check"));
    command.addAll(List.of(arguments));
    return ToolRun.of(command, checkout, "");
  }
}
