// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.hook;

import io.varve.api.hook.Hook;
import io.varve.api.hook.HookEvent;
import io.varve.engine.VarveException;
import io.varve.engine.file.AtomicFile;
import io.varve.engine.view.VmDirectory;
import io.varve.ops.Enums;
import io.varve.ops.OperationContext;
import io.varve.ops.Sha256;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;
import java.util.stream.Collectors;

/// Sends failures to the home's failure hooks. A failure that persists is sent once a day, and one
/// that could not be delivered is sent with its next occurrence.
public final class Notifier {
  private static final Duration REPEAT = Duration.ofDays(1);

  private Notifier() {}

  /// Calls each hook at most once, with all failures that match it.
  ///
  /// @return what went wrong with the hooks
  public static List<String> send(OperationContext context, List<Failure> failures) {
    return send(context, failures, List.of());
  }

  /// @param gone are sent at once if they return
  static synchronized List<String> send(
      OperationContext context, List<Failure> failures, List<FindingHooks.Open> gone) {
    List<String> problems = new ArrayList<>();
    if (failures.isEmpty() && gone.isEmpty()) {
      return problems;
    }
    HookStore store = new HookStore(context.home());
    List<Hook> hooks =
        store.list(problems::add).stream().filter(hook -> hook.on() == HookEvent.FAILURE).toList();
    if (hooks.isEmpty()) {
      return problems;
    }
    Path file = store.folder().resolve("notified");
    long now = context.clock().millis();
    Map<String, Long> sent = read(file, now, problems);
    List<VmDirectory.Listing> vms =
        hooks.stream().allMatch(hook -> hook.match() == null) ? List.of() : vms(context, problems);
    for (Hook hook : hooks) {
      gone.stream()
          .filter(each -> each.hook().equals(hook.name()))
          .forEach(each -> sent.remove(key(hook, each.failure())));
      List<Failure> due =
          failures.stream()
              .filter(each -> matches(hook, each, vms))
              .filter(each -> !sent.containsKey(key(hook, each)))
              .toList();
      String problem = due.isEmpty() ? null : call(context, due).run(hook);
      if (problem == null) {
        due.forEach(each -> sent.put(key(hook, each), now));
      } else {
        problems.add(problem);
      }
    }
    StringBuilder text = new StringBuilder();
    sent.forEach((key, time) -> text.append(key).append(' ').append(time).append('\n'));
    try {
      AtomicFile.of(file).withoutFlush().write(text.toString());
    } catch (IOException e) {
      problems.add("notifications may be repeated: " + e);
    }
    return problems;
  }

  static boolean matches(Hook hook, Failure failure, List<VmDirectory.Listing> vms) {
    HookPattern pattern = HookPattern.parse(hook.match());
    return hook.match() == null
        || pattern.matchesFailure(failure.subject(), vms)
        || failure.affects().stream().anyMatch(each -> pattern.matchesFailure(each, vms));
  }

  private static HookCall call(OperationContext context, List<Failure> failures) {
    String text =
        failures.stream()
            .map(each ->
                each.subject()
                    + ": "
                    + each.message()
                    + (each.cure().isEmpty() ? "" : "\n  " + each.cure()))
            .collect(Collectors.joining("\n"));
    return new HookCall(context, Enums.word(HookEvent.FAILURE))
        .with("text", text)
        .with("failures", failures);
  }

  private static String key(Hook hook, Failure failure) {
    return Sha256.hex(hook + "\n" + failure.identity());
  }

  private static Map<String, Long> read(Path file, long now, List<String> problems) {
    Map<String, Long> sent = new TreeMap<>();
    try {
      for (String line : Files.exists(file) ? Files.readAllLines(file) : List.<String>of()) {
        String[] words = line.split(" ", 2);
        if (line.matches("\\w+ \\d{1,18}")
            && Math.abs(now - Long.parseLong(words[1])) < REPEAT.toMillis()) {
          sent.put(words[0], Long.valueOf(words[1]));
        }
      }
    } catch (IOException e) {
      problems.add("notifications may be repeated: " + e);
    }
    return sent;
  }

  /// A damaged pool must not prevent the notification about it.
  private static List<VmDirectory.Listing> vms(OperationContext context, List<String> problems) {
    try {
      return context.internals().vmDirectory().list();
    } catch (VarveException e) {
      problems.add("hooks were matched without the disks of VMs: " + e.reason());
      return List.of();
    }
  }
}
