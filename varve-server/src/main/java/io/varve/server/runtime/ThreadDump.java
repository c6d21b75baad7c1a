// SPDX-License-Identifier: Apache-2.0
package io.varve.server.runtime;

import java.util.ArrayList;
import java.util.Arrays;
import java.util.Comparator;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;

/// The stacks of this process's threads, for a report of a hang.
public final class ThreadDump {
  private static final int NAMES = 5;

  private ThreadDump() {}

  /// Threads with the same stack are listed together, because each connection has its own.
  public static List<String> lines() {
    Map<List<StackTraceElement>, List<Thread>> byStack = new LinkedHashMap<>();
    Thread.getAllStackTraces().entrySet().stream()
        .filter(each -> each.getValue().length > 0)
        .sorted(Comparator.comparing(each -> each.getKey().getName()))
        .forEach(each ->
            byStack
                .computeIfAbsent(Arrays.asList(each.getValue()), _ -> new ArrayList<>())
                .add(each.getKey()));
    List<String> lines = new ArrayList<>();
    byStack.forEach((stack, threads) -> {
      List<String> names = threads.stream().limit(NAMES).map(Thread::getName).toList();
      String more = threads.size() > NAMES ? " and %d more".formatted(threads.size() - NAMES) : "";
      lines.add("thread " + String.join(", ", names) + more);
      stack.forEach(frame -> lines.add("    at " + frame));
    });
    return lines;
  }
}
