// SPDX-License-Identifier: Apache-2.0
package io.varve.testkit.runner;

import static java.nio.charset.StandardCharsets.UTF_8;
import static org.assertj.core.api.Assertions.assertThat;
import static org.junit.jupiter.api.Assumptions.abort;

import io.varve.testkit.Await;
import io.varve.testkit.DaemonLogs;
import io.varve.testkit.Shards;
import io.varve.testkit.runner.Report.Phase;
import io.varve.testkit.runner.Task.Stage;
import java.io.ByteArrayOutputStream;
import java.io.IOException;
import java.io.PrintStream;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.CountDownLatch;
import java.util.stream.Stream;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Disabled;
import org.junit.jupiter.api.DynamicTest;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.TestFactory;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

/// No way in which a task can end is mistaken for a success. The nested classes are its input; a
/// run does not discover them, because they are static.
class WorkerTest {
  private static final Duration LIMIT = Duration.ofMinutes(5);

  @TempDir Path folder;
  private final List<String> arguments = new ArrayList<>(List.of("-Dvarve.variation=7", "-Dx=a b"));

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
    void hangs() throws Exception {
      DaemonLogs.watch(Files.writeString(Path.of("daemon.log"), "its last words\n"));
      new CountDownLatch(1).await();
    }
  }

  static class WaitsInVain {
    @Test
    void passes() {
      System.out.println("output of another test");
    }

    @Test
    void waits() throws Exception {
      Path log = Files.writeString(Path.of("daemon.log"), "its last words\n");
      Object lock = new Object();
      Thread blocked = new Thread(() -> enter(lock), "stuck");
      synchronized (lock) {
        blocked.start();
        Await.until("the thread blocks", () -> blocked.getState() == Thread.State.BLOCKED);
        System.out.println("own output");
        DaemonLogs.watch(log);
        Files.delete(log);
        Await.until("a miracle", Duration.ofMillis(100), () -> false);
      }
    }

    private static void enter(Object lock) {
      synchronized (lock) {
        lock.notifyAll();
      }
    }
  }

  @Shards(3)
  static class Sharded {
    @Test
    void plain() {
      System.out.println("ran plain");
    }

    @ParameterizedTest
    @ValueSource(ints = {1, 2, 3, 4})
    void cases(int number) {
      System.out.println("ran case " + number);
    }

    @TestFactory
    Stream<DynamicTest> rows() {
      return Stream.of("a", "b", "c", "d")
          .map(row -> DynamicTest.dynamicTest(row, () -> System.out.println("ran row " + row)));
    }
  }

  private Worker jvm() throws IOException {
    ProcessBuilder builder =
        new ProcessBuilder(
            System.getProperty("java.home") + "/bin/java",
            "-XX:TieredStopAtLevel=1",
            "-Djunit.jupiter.extensions.autodetection.enabled=true",
            "-cp",
            System.getProperty("java.class.path"),
            WorkerMain.class.getName(),
            "none()");
    return new Worker(builder.directory(folder.toFile()));
  }

  private static Task tests(String name, int shard, String... methods) {
    return new Task.Tests(name, Stage.BASIC, "m", name, true, shard, List.of(methods));
  }

  private Outcome run(Worker worker, Class<?> type, Duration limit) throws Exception {
    return worker.run(tests(type.getName(), 0), limit, folder.resolve("log"));
  }

  private Outcome run(String... command) throws Exception {
    Task task = new Task.Command("check", Stage.CHECK, command);
    try (Worker worker = Worker.start(folder, task, Options.parse(List.of()), folder)) {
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
      // Once the JVM is warm, the test reaches its wait long before the limit.
      run(worker, Sharded.class, LIMIT);
      Outcome hung = run(worker, Hangs.class, Duration.ofSeconds(5));

      assertThat(hung.failed()).isOne();
      assertThat(summary(hung))
          .contains("not finished after 5 s", "its last words", "Hangs.hangs(");
      assertThat(worker.isAlive()).isFalse();
    }
  }

  @Test
  void theSummaryEndsWithTheCauseTheEvidenceAndACommandThatRepeatsTheFailure() throws Exception {
    try (Worker worker = jvm()) {
      String name = WaitsInVain.class.getName();
      String summary = summary(run(worker, WaitsInVain.class, LIMIT));

      assertThat(summary.substring(summary.indexOf("FAILED:")))
          .containsSubsequence(
              "waited 0 s for: a miracle",
              "its last words",
              "\"stuck\" BLOCKED",
              "WaitsInVain.enter(",
              "own output",
              "To reproduce: ./varve test -Dvarve.effort=1 -Dvarve.variation=7 '-Dx=a b' '%s#waits'"
                  .formatted(name))
          .doesNotContain("another test");
      Outcome alone = worker.run(tests(name, 0, "waits"), LIMIT, folder.resolve("log"));
      assertThat(List.of(alone.passed(), alone.failed())).containsExactly(0, 1);
    }
  }

  @Test
  void theShardsOfAClassRunEachTestOnce() throws Exception {
    List<String> ran = new ArrayList<>();
    try (Worker worker = jvm()) {
      for (int shard = 1; shard <= 3; shard++) {
        Path log = folder.resolve("log");
        Outcome outcome = worker.run(tests(Sharded.class.getName(), shard), LIMIT, log);
        assertThat(outcome.passed()).isBetween(2, 4);
        assertThat(outcome.skipped() + outcome.failed()).isZero();
        Files.readAllLines(log).stream().filter(line -> line.startsWith("ran ")).forEach(ran::add);
      }
    }
    assertThat(ran).hasSize(9).doesNotHaveDuplicates();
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
    String summary = summary(outcome(1, 0), run("sh", "-c", "seq 200; echo the reason; exit 3"));

    assertThat(summary.substring(summary.indexOf("FAILED:")))
        .contains("    the reason\n")
        .doesNotContain("    50\n");
  }

  @Test
  void aRunFailsIfANamedClassRanNoTest() {
    Outcome skipped =
        new Outcome(tests("LongIT", 0), 0, 0, 1, Duration.ZERO, Duration.ZERO, "", "", List.of());

    assertThat(summary(outcome(1, 0), skipped)).endsWith("The run has passed.\n");
    arguments.addAll(List.of("SomeTest", "LongIT"));
    assertThat(summary(outcome(1, 0), skipped)).endsWith("The run has FAILED.\n");
  }

  @Test
  void aRunNamesWhatTheDeadlineHasLeft() {
    assertThat(summary(List.of(tests("LateIT", 0)), outcome(1, 0)))
        .contains("LateIT", "1 were left")
        .endsWith("The run has passed.\n");
  }

  private static Outcome outcome(int passed, int failed) {
    return new Outcome(
        tests("SomeTest", 0), passed, failed, 0, Duration.ZERO, Duration.ZERO, "", "", List.of());
  }

  private String summary(Outcome... outcomes) {
    return summary(List.of(), outcomes);
  }

  private String summary(List<Task> left, Outcome... outcomes) {
    ByteArrayOutputStream text = new ByteArrayOutputStream();
    Report report =
        new Report(
            new PrintStream(text, true, UTF_8),
            Options.parse(arguments),
            Stream.of(outcomes).map(Outcome::task).toList());
    List.of(outcomes).forEach(each -> report.add(each, folder));
    boolean passed =
        report.summarize(List.of(), new Phase("total", Duration.ZERO, Duration.ZERO), left);
    assertThat(text.toString(UTF_8).contains("has passed")).isEqualTo(passed);
    return text.toString(UTF_8);
  }
}
