// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.hook;

import io.varve.api.hook.Hook;
import io.varve.api.hook.HookEvent;
import io.varve.engine.file.AtomicFile;
import io.varve.ops.Enums;
import io.varve.ops.OperationContext;
import io.varve.ops.json.ApiJson;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.Collection;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.function.BiPredicate;
import java.util.function.Predicate;
import java.util.stream.Collectors;
import tools.jackson.core.JacksonException;

/// Sends the findings of an upkeep to the hooks, and later that they have gone.
public final class FindingHooks {
  /// A finding whose end a hook has yet to get.
  record Open(String hook, Failure failure) {}

  private FindingHooks() {}

  /// @param persists false for an earlier finding that has certainly gone, as far as the findings
  ///   that match one hook are concerned
  /// @return what went wrong with the hooks
  public static synchronized List<String> update(
      OperationContext context,
      List<Failure> current,
      BiPredicate<Failure, Predicate<Failure>> persists) {
    List<String> problems = new ArrayList<>();
    HookStore store = new HookStore(context.home());
    Path file = store.folder().resolve("open");
    List<Open> before = read(file, problems);
    Map<List<String>, Open> after = new LinkedHashMap<>();
    List<Open> ended = new ArrayList<>();
    for (Hook hook : store.list(problems::add)) {
      if (hook.on() != HookEvent.FAILURE && hook.on() != HookEvent.RESOLVED) {
        continue;
      }
      List<Failure> open =
          before.stream()
              .filter(each -> each.hook.equals(hook.name()))
              .map(Open::failure)
              .collect(Collectors.toCollection(ArrayList::new));
      Predicate<Failure> matches = each -> Notifier.matches(hook, each, List.of());
      List<Failure> gone = open.stream().filter(each -> !persists.test(each, matches)).toList();
      gone.forEach(each -> ended.add(new Open(hook.name(), each)));
      String problem =
          hook.on() == HookEvent.RESOLVED && !gone.isEmpty()
              ? resolved(context, latest(gone)).deliver(hook, problems::add)
              : null;
      if (problem == null) {
        open.removeAll(gone);
      } else {
        problems.add(problem);
      }
      current.stream().filter(matches).forEach(open::add);
      open.forEach(
          each -> after.put(List.of(hook.name(), each.identity()), new Open(hook.name(), each)));
    }
    problems.addAll(Notifier.send(context, current, ended));
    if (!before.equals(List.copyOf(after.values())) || (before.isEmpty() && Files.exists(file))) {
      write(file, after.values(), problems);
    }
    return problems;
  }

  /// Runs the hooks for a clean upkeep, and returns what went wrong with them.
  public static List<String> upkeepOk(OperationContext context) {
    List<String> problems = new ArrayList<>();
    HookCall call =
        new HookCall(context, Enums.word(HookEvent.UPKEEP_OK))
            .with("text", "upkeep found no problems");
    for (Hook hook : new HookStore(context.home()).list(problems::add)) {
      if (hook.on() == HookEvent.UPKEEP_OK) {
        String problem = call.run(hook);
        new Deliveries(context).record(hook, problem, problems::add);
        Optional.ofNullable(problem).ifPresent(problems::add);
      }
    }
    return problems;
  }

  /// A finding that has changed its cause ends only once.
  private static List<Failure> latest(List<Failure> failures) {
    Map<List<String>, Failure> latest = new LinkedHashMap<>();
    failures.forEach(
        each -> latest.put(List.of(each.subject().toString(), String.valueOf(each.code())), each));
    return List.copyOf(latest.values());
  }

  private static HookCall resolved(OperationContext context, List<Failure> gone) {
    return new HookCall(context, Enums.word(HookEvent.RESOLVED))
        .with(
            "text",
            gone.stream()
                .map(each -> "resolved: %s: %s".formatted(each.subject(), each.message()))
                .collect(Collectors.joining("\n")))
        .with("failures", gone);
  }

  private static List<Open> read(Path file, List<String> problems) {
    try {
      return Files.exists(file)
          ? List.of(ApiJson.read(Files.readString(file), Open[].class))
          : List.of();
    } catch (IOException | JacksonException e) {
      problems.add("the end of earlier findings is not sent: " + e);
      return List.of();
    }
  }

  private static void write(Path file, Collection<Open> open, List<String> problems) {
    try {
      if (open.isEmpty()) {
        Files.deleteIfExists(file);
      } else {
        AtomicFile.of(file).write(ApiJson.compact(open) + "\n");
      }
    } catch (IOException e) {
      problems.add("the end of findings may not be sent: " + e);
    }
  }
}
