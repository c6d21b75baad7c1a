// SPDX-License-Identifier: Apache-2.0
package io.varve.testkit.runner;

import static java.nio.charset.StandardCharsets.UTF_8;

import io.varve.testkit.Effort;
import io.varve.testkit.Tools;
import java.io.BufferedReader;
import java.io.IOException;
import java.io.Writer;
import java.nio.file.Files;
import java.nio.file.NoSuchFileException;
import java.nio.file.Path;
import java.time.Duration;
import java.time.Instant;
import java.util.ArrayList;
import java.util.List;
import java.util.Set;
import java.util.concurrent.BlockingQueue;
import java.util.concurrent.LinkedBlockingQueue;
import java.util.concurrent.TimeUnit;

/// A process that runs the tasks of one group in turn: a JVM for a module, or a shell for a
/// command.
///
/// Each module has its own JVMs, because its tests rely on their working directory, their class
/// path and the services on it.
final class Worker implements AutoCloseable {
  /// The built program, relative to the root.
  static final String PROGRAM = "varve-dist/target/varve";

  /// Modules with long loops or racing threads. In the others, the second JIT compiler costs more
  /// time than it saves.
  private static final Set<String> OPTIMIZED =
      Set.of("varve-ffi", "varve-image", "varve-testkit", "varve-nbd", "varve-vhost");

  /// Answers like [WorkerMain], and stays alive so that its CPU time can be read.
  private static final String SHELL =
      "read -r || exit; \"$@\" </dev/null; echo \"%s%s 0 $(($? != 0)) 0\"; read -r"
          .formatted(WorkerMain.MARKER, WorkerMain.RESULT);

  private static final String EXITED = WorkerMain.MARKER + "exited";

  /// The time that a terminated JVM gets to print its evidence.
  private static final Duration GRACE = Duration.ofSeconds(90);

  private final Process process;
  private final BlockingQueue<String> lines = new LinkedBlockingQueue<>();
  private Duration cpuSoFar = Duration.ZERO;

  Worker(ProcessBuilder builder) throws IOException {
    process = builder.redirectErrorStream(true).start();
    Thread reader = Thread.ofPlatform().daemon().start(this::readOutput);
    Thread.ofPlatform().daemon().start(() -> awaitExit(reader));
  }

  static Worker start(Path root, Task task, Options options, Path basicPath) throws IOException {
    return new Worker(
        switch (task) {
          case Task.Command command -> shell(root, command);
          case Task.Tests tests -> jvm(root, tests, options, basicPath);
        });
  }

  private static ProcessBuilder shell(Path root, Task.Command task) {
    List<String> command = new ArrayList<>(List.of("bash", "-c", SHELL, "bash"));
    command.addAll(task.words());
    return new ProcessBuilder(command).directory(root.toFile());
  }

  private static ProcessBuilder jvm(Path root, Task.Tests task, Options options, Path basicPath)
      throws IOException {
    List<String> command = new ArrayList<>();
    command.add(System.getProperty("java.home") + "/bin/java");
    command.addAll(List.of("-ea", "-Xmx1g", "-XX:+UseSerialGC", "-XX:ReservedCodeCacheSize=240m"));
    if (!OPTIMIZED.contains(task.module())) {
      command.add("-XX:TieredStopAtLevel=1");
    }
    command.addAll(List.of("--enable-native-access=ALL-UNNAMED", "--illegal-native-access=deny"));
    command.add("-Djunit.jupiter.extensions.autodetection.enabled=true");
    command.addAll(List.of("-Dvarve.root=" + root, "-Dvarve.home=" + root.resolve(PROGRAM)));
    command.add("-D" + Effort.PROPERTY + "=" + options.effort());
    command.add("-Dvarve.test.scryptN=16");
    command.add("-D" + Tools.BASIC_ONLY + "=" + task.basic());
    command.addAll(options.properties());
    command.addAll(List.of("-cp", classPath(root, task.module())));
    String tags =
        "(%s) & %s(%s)".formatted(options.filter(), task.basic() ? "" : "!", Plan.BASIC_TAGS);
    command.addAll(List.of(WorkerMain.class.getName(), tags));
    ProcessBuilder builder =
        new ProcessBuilder(command).directory(root.resolve(task.module()).toFile());
    if (task.basic()) {
      builder.environment().put("PATH", basicPath.toString());
    }
    return builder;
  }

  /// The modules below varve-testkit cannot depend on it, but need [WorkerMain].
  private static String classPath(Path root, String module) throws IOException {
    List<String> entries = new ArrayList<>();
    entries.add(root.resolve(module + "/target/test-classes").toString());
    for (String each : List.of(module, "varve-testkit")) {
      Path target = root.resolve(each + "/target");
      entries.add(target.resolve("classes").toString());
      entries.addAll(List.of(Files.readString(target.resolve("test.classpath")).split(":")));
    }
    return String.join(":", entries.stream().distinct().toList());
  }

  private void readOutput() {
    try (BufferedReader output = process.inputReader(UTF_8)) {
      for (String line = output.readLine(); line != null; line = output.readLine()) {
        lines.add(line);
      }
    } catch (IOException e) {
      lines.add("cannot read the output: " + e);
    }
  }

  /// The end of the output is no sign of an exit: an orphan may keep the pipe open.
  private void awaitExit(Thread reader) {
    try {
      process.waitFor();
      reader.join(Duration.ofSeconds(2));
    } catch (InterruptedException e) {
      Thread.currentThread().interrupt();
    }
    lines.add(EXITED);
  }

  /// Runs a task and writes its output to a log. If the process exits or exceeds the time limit,
  /// the task has failed and the worker is no longer alive.
  Outcome run(Task task, Duration limit, Path log) throws IOException, InterruptedException {
    Instant start = Instant.now();
    try (Writer out = Files.newBufferedWriter(log)) {
      Transcript transcript = new Transcript(task, out);
      request(task, transcript);
      switch (read(limit, transcript)) {
        case COMPLETE -> {}
        case EXITED -> transcript.abort("the process exited with status " + process.exitValue());
        case LATE -> {
          transcript.abort("not finished after %d s".formatted(limit.toSeconds()));
          terminate(transcript);
        }
      }
      return transcript.outcome(Duration.between(start, Instant.now()), cpuSinceLastTask());
    }
  }

  private void request(Task task, Transcript transcript) throws IOException {
    String line =
        task instanceof Task.Tests tests
            ? "%s %d %s"
                .formatted(tests.className(), tests.shard(), String.join(" ", tests.methods()))
            : task.name();
    try {
      process.getOutputStream().write((line + "\n").getBytes(UTF_8));
      process.getOutputStream().flush();
    } catch (IOException e) {
      // The process has exited, which fails the task.
      transcript.add("cannot send the request: " + e);
    }
  }

  private enum End {
    COMPLETE,
    EXITED,
    LATE
  }

  private End read(Duration limit, Transcript transcript) throws IOException, InterruptedException {
    long end = System.nanoTime() + limit.toNanos();
    while (!transcript.isComplete()) {
      long remaining = end - System.nanoTime();
      String line = remaining > 0 ? lines.poll(remaining, TimeUnit.NANOSECONDS) : null;
      if (line == null) {
        return End.LATE;
      }
      if (line.equals(EXITED)) {
        return End.EXITED;
      }
      transcript.add(line);
    }
    return End.COMPLETE;
  }

  private void terminate(Transcript transcript) throws IOException, InterruptedException {
    // After the exit, they would no longer be descendants.
    List<ProcessHandle> descendants = process.descendants().toList();
    process.toHandle().destroy();
    read(GRACE, transcript);
    kill(process.toHandle());
    descendants.forEach(Worker::kill);
    process.waitFor();
  }

  private Duration cpuSinceLastTask() throws IOException {
    Duration before = cpuSoFar;
    if (process.isAlive()) {
      cpuSoFar = cpuTime(process.toHandle());
    }
    return cpuSoFar.compareTo(before) > 0 ? cpuSoFar.minus(before) : Duration.ZERO;
  }

  /// The CPU time of a process and of the children that it has waited for; zero after its exit.
  static Duration cpuTime(ProcessHandle process) throws IOException {
    String stat;
    try {
      stat = Files.readString(Path.of("/proc/" + process.pid() + "/stat"));
    } catch (NoSuchFileException _) {
      return Duration.ZERO;
    }
    String[] fields = stat.substring(stat.lastIndexOf(')') + 2).split(" ");
    // utime, stime, cutime and cstime, in hundredths of a second: see proc_pid_stat(5).
    long ticks = 0;
    for (int i = 11; i <= 14; i++) {
      ticks += Long.parseLong(fields[i]);
    }
    return Duration.ofMillis(10 * ticks);
  }

  boolean isAlive() {
    return process.isAlive();
  }

  static void kill(ProcessHandle process) {
    List<ProcessHandle> descendants = process.descendants().toList();
    process.destroyForcibly();
    descendants.forEach(ProcessHandle::destroyForcibly);
  }

  @Override
  public void close() throws IOException {
    if (process.isAlive()) {
      process.getOutputStream().close();
    }
    try {
      if (!process.waitFor(Duration.ofMinutes(1))) {
        kill(process.toHandle());
      }
    } catch (InterruptedException e) {
      kill(process.toHandle());
      Thread.currentThread().interrupt();
    }
  }
}
