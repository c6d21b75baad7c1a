// SPDX-License-Identifier: Apache-2.0
package io.varve.testkit;

import static java.nio.charset.StandardCharsets.UTF_8;

import java.io.IOException;
import java.io.RandomAccessFile;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;

/// The logs of the daemons that the current test class has started, for its [Evidence].
/// Thread-safe.
public final class DaemonLogs {
  private static final int LINES = 6;
  private static final int BYTES = 16 << 10;

  /// The last lines of each file, as they were when it was last read.
  private static final Map<Path, List<String>> TAILS = new LinkedHashMap<>();

  private DaemonLogs() {}

  /// Adds a log, which need not exist yet. Call it again before the file is deleted: a fixture is
  /// often closed before the failure of its test is reported.
  public static synchronized void watch(Path file) {
    TAILS.put(file, Files.exists(file) ? tail(file) : TAILS.getOrDefault(file, List.of()));
  }

  /// Forgets the logs of earlier tests.
  static synchronized void forgetDeleted() {
    TAILS.keySet().removeIf(file -> Files.notExists(file.getParent()));
  }

  static synchronized void forgetAll() {
    TAILS.clear();
  }

  static synchronized List<String> describe() {
    List.copyOf(TAILS.keySet()).forEach(DaemonLogs::watch);
    List<String> text = new ArrayList<>();
    TAILS.forEach((file, lines) -> {
      if (!lines.isEmpty()) {
        text.add("The last lines of " + file + ":");
        lines.forEach(line -> text.add("  " + line));
      }
    });
    return text;
  }

  private static List<String> tail(Path file) {
    try (RandomAccessFile log = new RandomAccessFile(file.toFile(), "r")) {
      long length = log.length();
      byte[] end = new byte[(int) Math.min(length, BYTES)];
      log.seek(length - end.length);
      log.readFully(end);
      List<String> lines = new String(end, UTF_8).lines().filter(line -> !line.isBlank()).toList();
      return lines.subList(Math.max(0, lines.size() - LINES), lines.size());
    } catch (IOException e) {
      return List.of("cannot read it: " + e);
    }
  }
}
