// SPDX-License-Identifier: Apache-2.0
package io.varve.testkit;

import static java.nio.charset.StandardCharsets.UTF_8;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.stream.Stream;

/// Shows where threads wait in Varve's code or a test's, in this JVM and the JVMs below it.
final class BlockedThreads {
  private static final int JVMS = 4;
  private static final int STACKS = 6;
  private static final int FRAMES = 3;

  private BlockedThreads() {}

  /// Keeps the complete dumps beside the logs of the tests.
  static List<String> describe() {
    ProcessHandle own = ProcessHandle.current();
    List<String> text = new ArrayList<>();
    Stream.concat(Stream.of(own), own.descendants())
        .filter(process -> process.info().command().orElse("").endsWith("/java"))
        .limit(JVMS)
        .forEach(jvm -> text.addAll(describe(jvm.pid())));
    return text;
  }

  private static List<String> describe(long pid) {
    try {
      Path dump = dump(pid);
      List<String> text = new ArrayList<>(summarize(Files.readString(dump)));
      if (!text.isEmpty()) {
        text.addFirst("Blocked and waiting threads of JVM %d, from %s:".formatted(pid, dump));
      }
      return text;
    } catch (IOException e) {
      return List.of("No thread dump of JVM %d: %s".formatted(pid, e.getMessage()));
    }
  }

  /// Unlike `Thread.print`, this command includes virtual threads.
  private static Path dump(long pid) throws IOException {
    Path logs = Path.of(System.getProperty("varve.root", ""), "target/test-logs").toAbsolutePath();
    Path file = Files.createTempFile(Files.createDirectories(logs), "threads-", ".txt");
    String jcmd = System.getProperty("java.home") + "/bin/jcmd";
    Process process =
        new ProcessBuilder(
                "timeout", "15", jcmd, "" + pid, "Thread.dump_to_file", "-overwrite", "" + file)
            .redirectErrorStream(true)
            .start();
    String output = new String(process.getInputStream().readAllBytes(), UTF_8);
    if (Files.size(file) == 0) {
      Files.delete(file);
      throw new IOException("it does not answer. " + output.lines().limit(2).toList());
    }
    return file;
  }

  /// Lists threads with equal stacks once, and those that wait for a lock first.
  private static List<String> summarize(String dump) {
    Map<List<String>, List<String>> titles = new LinkedHashMap<>();
    Stream.of(dump.split("\n\n"))
        .map(String::strip)
        .filter(thread -> thread.startsWith("#") && thread.contains("io.varve."))
        .filter(thread -> !thread.contains(BlockedThreads.class.getName() + "."))
        .filter(thread -> !thread.contains("runner.WorkerMain.main") || thread.contains("junit"))
        .sorted(Comparator.comparing(thread -> !waitsForLock(thread)))
        .forEach(thread ->
            titles.computeIfAbsent(frames(thread), _ -> new ArrayList<>()).add(title(thread)));
    List<String> text = new ArrayList<>();
    titles.entrySet().stream()
        .limit(STACKS)
        .forEach(stack -> {
          int others = stack.getValue().size() - 1;
          text.add(
              "  " + stack.getValue().getFirst() + (others > 0 ? ", and " + others + " more" : ""));
          stack.getKey().forEach(frame -> text.add("    " + frame));
        });
    return text;
  }

  private static boolean waitsForLock(String thread) {
    return title(thread).endsWith(" BLOCKED") || thread.contains("Lock.lock");
  }

  /// The thread's name and state, without its ID and the time.
  private static String title(String thread) {
    return thread.lines().findFirst().orElseThrow().replaceAll("^#\\d+ | \\S+$", "");
  }

  /// The innermost frame, and the innermost ones in Varve.
  private static List<String> frames(String thread) {
    List<String> all = thread.lines().map(String::strip).filter(l -> l.startsWith("at ")).toList();
    return Stream.concat(
            all.stream().limit(1),
            all.stream().skip(1).filter(frame -> frame.contains("io.varve.")).limit(FRAMES))
        .toList();
  }
}
