// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.hook;

import io.varve.api.hook.Hook;
import io.varve.api.hook.HookEvent;
import io.varve.engine.file.AtomicFile;
import io.varve.engine.model.EventSubject;
import io.varve.engine.model.FailureCause;
import io.varve.engine.text.Count;
import io.varve.engine.view.VmDirectory;
import io.varve.ops.Enums;
import io.varve.ops.OperationContext;
import io.varve.ops.Problems;
import io.varve.ops.Sha256;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.time.Instant;
import java.time.temporal.ChronoUnit;
import java.util.ArrayList;
import java.util.HashSet;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.TreeMap;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;

/// Sends failures to the home's failure hooks. A failure that persists is sent once a day, and one
/// that could not be delivered waits in [Deliveries] for the next call, even if it has gone by
/// then.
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
    Deliveries deliveries = new Deliveries(context);
    Map<String, Deliveries.Failing> waiting = deliveries.waiting(problems::add);
    if (failures.isEmpty() && gone.isEmpty() && waiting.isEmpty()) {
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
      Deliveries.Failing earlier = waiting.get(hook.name());
      Map<String, Failure> due = new LinkedHashMap<>();
      Stream.ofNullable(earlier)
          .flatMap(each -> each.alerts().stream())
          .forEach(each -> due.put(key(hook, each), each));
      Set<String> current = new HashSet<>();
      for (Failure each : failures) {
        // A hook that works again needs no alert about its own failure.
        boolean own =
            earlier != null
                && each.cause().step() == FailureCause.Step.HOOK
                && each.cause().target().equals(hook.name());
        if (!own && matches(hook, each, vms) && !sent.containsKey(key(hook, each))) {
          due.put(key(hook, each), each);
          current.add(key(hook, each));
        }
      }
      if (due.isEmpty()) {
        continue;
      }
      List<Failure> alerts = List.copyOf(due.values());
      String problem =
          call(context, alerts, earlier == null ? null : earlier.since())
              .deliver(hook, problems::add);
      if (problem == null) {
        current.forEach(key -> sent.put(key, now));
        deliveries.forget(hook, problems::add);
      } else {
        problems.add(problem);
        deliveries.failed(hook, problem, alerts, problems::add);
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
        || failure.affects().stream()
            .anyMatch(each -> pattern.matchesFailure(EventSubject.parse(each), vms));
  }

  /// @param delayed when the first attempt has failed; null if this is the first
  private static HookCall call(
      OperationContext context, List<Failure> failures, @Nullable Instant delayed) {
    String text =
        failures.stream()
            .map(each ->
                each.subject()
                    + ": "
                    + each.message()
                    + (named(each).size() > 1 ? "\n  VMs: " + String.join(", ", each.vms()) : "")
                    + (each.cure().isEmpty() ? "" : "\n  " + each.cure()))
            .collect(Collectors.joining("\n"));
    return new HookCall(context, Enums.word(HookEvent.FAILURE))
        .with(
            "summary",
            "%s: %s"
                .formatted(
                    Count.of(failures.size(), "failure"),
                    failures.stream()
                        .flatMap(each -> named(each).stream())
                        .map(EventSubject::toString)
                        .distinct()
                        .collect(Collectors.joining(", "))))
        .with(
            "text",
            delayed == null
                ? text
                : "%s\nThis alert could not be delivered since %s. For the present state, run: varve status"
                    .formatted(text, delayed.truncatedTo(ChronoUnit.SECONDS)))
        .with("failures", failures);
  }

  /// Its subject, and the other VMs that it affects.
  private static List<EventSubject> named(Failure failure) {
    return Stream.concat(Stream.of(failure.subject()), failure.vms().stream().map(EventSubject::vm))
        .distinct()
        .toList();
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
    } catch (RuntimeException e) {
      problems.add("hooks were matched without the disks of VMs: " + Problems.of(e).detail());
      return List.of();
    }
  }
}
