// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.hook;

import io.varve.api.hook.Hook;
import io.varve.api.hook.HookEvent;
import io.varve.engine.file.AtomicFile;
import io.varve.ops.OperationContext;
import io.varve.ops.json.ApiJson;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.NoSuchFileException;
import java.nio.file.Path;
import java.time.Instant;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.function.Consumer;
import java.util.function.Function;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import tools.jackson.core.JacksonException;

/// The notifying hooks whose last call has failed, and the alerts that they have yet to get. The
/// home stores them in `hooks/undelivered`.
public final class Deliveries {
  /// The oldest alerts of a hook are kept, because they name the first cause.
  private static final int MAX_ALERTS = 100;

  private static final Object UPDATING = new Object();

  /// @param since the first of the calls that have failed
  /// @param alerts empty unless it is a failure hook
  public record Failing(String hook, String reason, Instant since, List<Failure> alerts) {}

  private final OperationContext context;
  private final Path file;

  public Deliveries(OperationContext context) {
    this.context = context;
    this.file = new HookStore(context.home()).folder().resolve("undelivered");
  }

  public List<Failing> all() throws IOException {
    try {
      return List.of(ApiJson.read(Files.readString(file), Failing[].class));
    } catch (NoSuchFileException _) {
      return List.of();
    } catch (JacksonException e) {
      throw new IOException(file + " is damaged; delete it", e);
    }
  }

  private List<Failing> all(Consumer<String> problems) {
    try {
      return all();
    } catch (IOException e) {
      problems.accept("earlier alerts are not sent again: " + e.getMessage());
      return List.of();
    }
  }

  /// By hook.
  Map<String, Failing> waiting(Consumer<String> problems) {
    return all(problems).stream()
        .filter(each -> !each.alerts.isEmpty())
        .collect(Collectors.toMap(Failing::hook, each -> each, (first, _) -> first));
  }

  /// Records a call that had no alert. Those that wait stay.
  ///
  /// @param problem null if it has succeeded
  void record(Hook hook, @Nullable String problem, Consumer<String> problems) {
    update(
        hook,
        problems,
        old ->
            problem == null
                ? (old == null || old.alerts.isEmpty() || hook.on() != HookEvent.FAILURE
                    ? null
                    : old)
                : failing(hook, problem, old, old == null ? List.of() : old.alerts));
  }

  /// Records that these are all the alerts that a hook has yet to get.
  void failed(Hook hook, String problem, List<Failure> alerts, Consumer<String> problems) {
    update(
        hook,
        problems,
        old -> failing(hook, problem, old, alerts.stream().limit(MAX_ALERTS).toList()));
  }

  void forget(Hook hook, Consumer<String> problems) {
    update(hook, problems, _ -> null);
  }

  private Failing failing(Hook hook, String problem, @Nullable Failing old, List<Failure> alerts) {
    return new Failing(
        hook.name(),
        problem,
        old == null || (old.alerts.isEmpty() && !alerts.isEmpty())
            ? context.clock().instant()
            : old.since,
        alerts);
  }

  private void update(
      Hook hook, Consumer<String> problems, Function<@Nullable Failing, @Nullable Failing> change) {
    synchronized (UPDATING) {
      List<Failing> all = new ArrayList<>(all(problems));
      Failing old =
          all.stream().filter(each -> each.hook.equals(hook.name())).findFirst().orElse(null);
      Failing changed = change.apply(old);
      if (Objects.equals(old, changed)) {
        return;
      }
      all.remove(old);
      Stream.ofNullable(changed).forEach(all::add);
      try {
        if (all.isEmpty()) {
          Files.deleteIfExists(file);
        } else {
          AtomicFile.of(file).write(ApiJson.compact(all) + "\n");
        }
      } catch (IOException e) {
        problems.accept("the state of hook '%s' cannot be stored: %s".formatted(hook.name(), e));
      }
    }
  }
}
