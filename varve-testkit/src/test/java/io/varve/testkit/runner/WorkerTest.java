// SPDX-License-Identifier: Apache-2.0
package io.varve.testkit.runner;

import static java.nio.charset.StandardCharsets.UTF_8;
import static org.assertj.core.api.Assertions.assertThat;
import static org.junit.jupiter.api.Assumptions.abort;

import io.varve.testkit.runner.Report.Phase;
import io.varve.testkit.runner.Task.Stage;
import java.io.ByteArrayOutputStream;
import java.io.IOException;
import java.io.PrintStream;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.concurrent.CountDownLatch;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Disabled;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/// No way in which a task can end is mistaken for a success. The nested classes are its input; a
/// run does not discover them, because they are static.
class WorkerTest {
  private static final Duration LIMIT = Duration.ofMinutes(5);

  @TempDir Path folder;

  static class Mixed {
    @Test
    void passes() {
      System.out.print("no line end");
    }

    @Test
    void fails() {
      throw new AssertionError("the reason");
    }

    @Test
    void lacksATool() {
      abort("no tool");
    }

    @Test
    @Disabled("input of WorkerTest")
    void isDisabled() {}
  }

  static class FailsInItsSetUp {
    @BeforeAll
    static void setUp() {
      throw new IllegalStateException("no fixture");
    }

    @Test
    void neverRuns() {}
  }

  static class Exits {
    @Test
    void exits() {
      Runtime.getRuntime().halt(0);
    }
  }

  static class Hangs {
    @Test
    void hangs() throws InterruptedException {
      new CountDownLatch(1).await();
    }
  }

  private Worker jvm() throws IOException {
    return new Worker(
        List.of(
            System.getProperty("java.home") + "/bin/java",
            "-XX:TieredStopAtLevel=1",
            "-cp",
            System.getProperty("java.class.path"),
            WorkerMain.class.getName(),
            "none()"),
        folder);
  }

  private Outcome run(Worker worker, Class<?> type, Duration limit) throws Exception {
    return worker.run(Task.ofClass("m", type.getName(), Stage.BASIC), limit, folder.resolve("log"));
  }

  private Outcome run(String... command) throws Exception {
    Task task = Task.ofCommand("check", Stage.CHECK, command);
    try (Worker worker = Worker.start(folder, task, Options.parse(List.of()))) {
      return worker.run(task, LIMIT, folder.resolve("log"));
    }
  }

  @Test
  void oneJvmReportsEachClassUntilItExits() throws Exception {
    try (Worker worker = jvm()) {
      Outcome mixed = run(worker, Mixed.class, LIMIT);
      assertThat(List.of(mixed.passed(), mixed.failed(), mixed.skipped())).containsExactly(1, 1, 2);
      assertThat(mixed.failures()).contains("fails()", "the reason");
      assertThat(mixed.cpu()).isPositive();
      assertThat(folder.resolve("log")).content().contains("no line end", "no tool");

      Outcome unprepared = run(worker, FailsInItsSetUp.class, LIMIT);
      assertThat(unprepared.failed()).isOne();
      assertThat(unprepared.failures()).contains("no fixture");

      assertThat(run(worker, Exits.class, LIMIT).failed()).isOne();
      assertThat(worker.isAlive()).isFalse();
    }
  }

  @Test
  void aClassThatExceedsItsLimitFailsAndLosesItsJvm() throws Exception {
    try (Worker worker = jvm()) {
      assertThat(run(worker, Hangs.class, Duration.ofSeconds(1)).failed()).isOne();
      assertThat(worker.isAlive()).isFalse();
    }
  }

  @Test
  void aCommandFailsWithItsStatusAndShowsItsOutput() throws Exception {
    assertThat(run("true").failed()).isZero();
    assertThat(run("no-such-command").failed()).isOne();
    assertThat(run("sh", "-c", "echo the reason; exit 3").failures()).contains("the reason");
  }

  @Test
  void aRunFailsWithAFailedCheckOrWithoutAPassedTest() throws Exception {
    assertThat(summary(outcome(1, 0), run("true"))).endsWith("The run has passed.\n");
    assertThat(summary(outcome(1, 0), run("false"))).endsWith("The run has FAILED.\n");
    assertThat(summary(outcome(1, 1))).endsWith("The run has FAILED.\n");
    assertThat(summary(outcome(0, 0))).endsWith("The run has FAILED.\n");
  }

  @Test
  void theSummaryRepeatsTheEndOfAFailedCommand() throws Exception {
    String summary = summary(outcome(1, 0), run("sh", "-c", "seq 100; echo the reason; exit 3"));

    assertThat(summary.substring(summary.indexOf("FAILED:")))
        .contains("    the reason\n")
        .doesNotContain("    50\n");
  }

  @Test
  void theDeadlineFailsARunOnlyIfItCutsTheBasicTier() {
    assertThat(summary(List.of(Task.ofClass("m", "LateIT", Stage.REST)), outcome(1, 0)))
        .contains("LateIT", "1 were left")
        .endsWith("The run has passed.\n");
    assertThat(summary(List.of(Task.ofClass("m", "LateTest", Stage.BASIC)), outcome(1, 0)))
        .endsWith("The run has FAILED.\n");
  }

  private static Outcome outcome(int passed, int failed) {
    Task task = Task.ofClass("m", "SomeTest", Stage.BASIC);
    return new Outcome(task, passed, failed, 0, Duration.ZERO, Duration.ZERO, "");
  }

  private String summary(Outcome... outcomes) {
    return summary(List.of(), outcomes);
  }

  private String summary(List<Task> left, Outcome... outcomes) {
    ByteArrayOutputStream text = new ByteArrayOutputStream();
    Report report = new Report(new PrintStream(text, true, UTF_8), List.of());
    List.of(outcomes).forEach(each -> report.add(each, folder));
    boolean passed =
        report.summarize(List.of(), new Phase("total", Duration.ZERO, Duration.ZERO), left);
    assertThat(text.toString(UTF_8).contains("has passed")).isEqualTo(passed);
    return text.toString(UTF_8);
  }
}
