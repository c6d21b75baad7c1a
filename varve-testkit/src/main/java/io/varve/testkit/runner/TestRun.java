// SPDX-License-Identifier: Apache-2.0
package io.varve.testkit.runner;

import io.varve.testkit.Effort;
import io.varve.testkit.runner.Report.Phase;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.time.Instant;
import java.util.ArrayList;
import java.util.Collections;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.concurrent.Callable;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.concurrent.Future;
import org.junit.platform.commons.PreconditionViolationException;

/// The last step of `dev/test`, which has compiled everything. Its working directory is the root of
/// the checkout.
final class TestRun {
  private final Path root = Path.of("").toAbsolutePath();
  private final Path logs = root.resolve("target/test-logs");
  private final Options options;
  private final Instant start;
  private final List<Task> tasks;
  private final Report report;
  private final BasicPath basicPath;
  private boolean stopped;

  private TestRun(Options options, Instant start) throws IOException {
    this.options = options;
    this.start = start;
    tasks = Plan.of(root, options, Set.copyOf(Files.readAllLines(logs.resolve("changed"))));
    List<Task> planned =
        Collections.nCopies(rounds(), tasks).stream().flatMap(List::stream).toList();
    report = new Report(System.out, options, planned);
    basicPath = BasicPath.create(root.resolve("dev/test-tools.tsv"));
    System.out.printf(
        "Running %d tasks with effort %d and variation %d, %d at a time. Their logs are in %s.%n",
        planned.size(),
        options.effort(),
        options.variation(),
        options.jobs(),
        root.relativize(logs));
  }

  private int rounds() {
    return Math.max(1, options.repeat());
  }

  /// @param arguments the start of `dev/test` in seconds since the epoch, and its arguments
  static void main(String[] arguments) throws Exception {
    TestRun run;
    try {
      Options options = Options.parse(List.of(arguments).subList(1, arguments.length));
      run = new TestRun(options, Instant.ofEpochSecond(Long.parseLong(arguments[0])));
    } catch (IllegalArgumentException | PreconditionViolationException e) {
      System.err.println("varve test: " + e.getMessage() + "; see ./varve test --help");
      System.exit(2);
      return;
    }
    Runtime.getRuntime().addShutdownHook(new Thread(run::stop));
    System.exit(run.execute() ? 0 : 1);
  }

  private Map<String, Duration> recordedTimes() throws IOException {
    Map<String, Duration> times = new HashMap<>();
    for (String line : Files.readAllLines(root.resolve("dev/test-times.tsv"))) {
      String[] fields = line.split("\t");
      times.put(fields[1], Duration.ofSeconds(Long.parseLong(fields[0])));
    }
    return times;
  }

  private boolean execute() throws IOException, InterruptedException, ExecutionException {
    Duration deadline = options.deadline();
    List<Task> left = new ArrayList<>();
    for (int round = 1; round <= rounds(); round++) {
      Schedule schedule =
          new Schedule(
              tasks,
              recordedTimes(),
              deadline == null ? null : start.plus(deadline),
              options.variation());
      String logSuffix = options.repeat() > 0 ? "." + round + ".log" : ".log";
      try (ExecutorService threads = Executors.newFixedThreadPool(options.jobs())) {
        Callable<Boolean> job = Executors.callable(() -> work(schedule, logSuffix), true);
        for (Future<Boolean> each : threads.invokeAll(Collections.nCopies(options.jobs(), job))) {
          each.get();
        }
      }
      left.addAll(schedule.left());
    }
    Files.write(root.resolve("target/test-times.tsv"), report.times());
    Phase total =
        new Phase(
            "total",
            Duration.between(start, Instant.now()),
            Worker.cpuTime(ProcessHandle.current()));
    return report.summarize(earlierPhases(), total, left);
  }

  /// Runs tasks until none is left, and reuses a JVM while its group has more.
  private void work(Schedule schedule, String logSuffix) {
    try {
      Optional<Task> next = schedule.next("", Instant.now());
      while (next.isPresent()) {
        String group = next.get().group();
        try (Worker worker = startWorker(next.get())) {
          do {
            run(worker, next.get(), schedule, logSuffix);
            next = schedule.next(group, Instant.now());
          } while (worker.isAlive()
              && next.orElse(null) instanceof Task.Tests tests
              && tests.group().equals(group));
        }
      }
    } catch (IOException | InterruptedException e) {
      // The other jobs would wait for this one's task.
      System.err.println("varve test: cannot run the tests: " + e);
      System.exit(1);
    }
    // A job without a task keeps a core busy, so that the load is always that of a full run.
    while (options.repeat() > 0 && schedule.isBusy()) {
      Thread.onSpinWait();
    }
  }

  private synchronized Worker startWorker(Task task) throws IOException, InterruptedException {
    // The JVM is exiting.
    while (stopped) {
      wait();
    }
    return Worker.start(root, task, options, basicPath.directory());
  }

  private synchronized void stop() {
    stopped = true;
    ProcessHandle.current().children().forEach(Worker::kill);
    try {
      basicPath.close();
    } catch (IOException e) {
      System.err.println("varve test: cannot delete " + basicPath.directory() + ": " + e);
    }
  }

  private void run(Worker worker, Task task, Schedule schedule, String logSuffix)
      throws IOException, InterruptedException {
    Path log = logs.resolve(task.name() + logSuffix);
    int patience = options.effort() > Effort.FULL ? options.effort() : 1;
    Outcome outcome = worker.run(task, schedule.limit(task, patience, Instant.now()), log);
    schedule.finished(task, outcome.elapsed());
    report.add(outcome, root.relativize(log));
  }

  /// Each line has the elapsed, user and system seconds of a phase, and its name.
  private List<Phase> earlierPhases() throws IOException {
    List<Phase> phases = new ArrayList<>();
    for (String line : Files.readAllLines(logs.resolve("phases"))) {
      String[] fields = line.split(" ", 4);
      long cpu = Long.parseLong(fields[1]) + Long.parseLong(fields[2]);
      phases.add(
          new Phase(
              fields[3], Duration.ofSeconds(Long.parseLong(fields[0])), Duration.ofSeconds(cpu)));
    }
    return phases;
  }
}
