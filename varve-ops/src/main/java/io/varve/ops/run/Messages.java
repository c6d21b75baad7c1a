// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.run;

import io.varve.api.run.RunMessage;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.List;
import java.util.Objects;
import org.jspecify.annotations.Nullable;

/// The distinct messages of a VM or a run, of a bounded size. Not thread-safe.
final class Messages {
  private static final int MAX_PER_LEVEL = 16;
  private static final int MAX_TEXT = 1000;

  private final List<RunMessage> all = new ArrayList<>();

  void add(RunMessage.Level level, String text, @Nullable String cure, @Nullable String to) {
    String shown = cut(text, MAX_TEXT);
    if (all.stream()
            .noneMatch(each -> each.text().equals(shown) && each.level().compareTo(level) <= 0)
        && all.stream().filter(each -> each.level() == level).count() < MAX_PER_LEVEL) {
      all.removeIf(each -> each.text().equals(shown));
      all.add(
          new RunMessage(
              level, shown, cure == null || cure.isEmpty() ? null : cut(cure, MAX_TEXT), to));
    }
  }

  boolean has(RunMessage.Level level) {
    return all.stream().anyMatch(each -> each.level() == level);
  }

  /// For errors that the request has overcome.
  void excuseErrors() {
    all.replaceAll(each ->
        each.level() == RunMessage.Level.ERROR
            ? new RunMessage(RunMessage.Level.WARNING, each.text(), null, each.destination())
            : each);
  }

  /// The most important ones that have about this many characters together.
  List<RunMessage> within(int budget) {
    List<RunMessage> kept = new ArrayList<>();
    int left = budget;
    for (RunMessage each : all.stream().sorted(Comparator.comparing(RunMessage::level)).toList()) {
      if (left <= 0) {
        kept.add(
            new RunMessage(
                RunMessage.Level.NOTE,
                "and %d more".formatted(all.size() - kept.size()),
                null,
                null));
        break;
      }
      kept.add(each);
      left -= each.text().length() + Objects.toString(each.cure(), "").length();
    }
    return kept;
  }

  private static String cut(String text, int length) {
    return text.length() <= length ? text : text.substring(0, length) + "...";
  }
}
