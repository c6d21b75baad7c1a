// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.health;

import io.varve.engine.file.AtomicFile;
import io.varve.engine.model.EventSubject;
import io.varve.engine.model.FailureCause.Step;
import io.varve.engine.model.ScheduleSubject;
import io.varve.ops.OperationContext;
import io.varve.ops.hook.Failure;
import io.varve.ops.json.ApiJson;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.file.Files;
import java.nio.file.NoSuchFileException;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Set;
import java.util.function.Predicate;
import org.jspecify.annotations.Nullable;
import tools.jackson.core.JacksonException;

/// A failure of the last upkeep. The home stores them, so that other commands report them too.
///
/// @param pool the pool to which that upkeep was limited, if any
/// @param explained a check has reported its cause, and shows when that has gone
public record UpkeepFailure(@Nullable String pool, Failure failure, boolean explained) {
  private static final String FILE = "upkeep-failures.json";

  /// Null if it is no VM, disk or pool.
  @Nullable ScheduleSubject subject(Inventory inventory) {
    String name = failure.subject().name();
    return switch (failure.subject().kind()) {
      case VM -> ScheduleSubject.vm(name);
      case DISK -> ScheduleSubject.disk(name);
      case DOMAIN -> null;
      case OTHER ->
          inventory.pools().stream().anyMatch(each -> each.name().equals(name))
              ? ScheduleSubject.pool(name)
              : null;
    };
  }

  UpkeepFailure judgedBy(Findings found) {
    return new UpkeepFailure(
        pool, failure, explained || found.explains(subject(found.inventory()), failure.cause()));
  }

  /// Replaces the failures of a VM's schedule with those of a run outside upkeep.
  public static void replace(
      OperationContext context, String vm, String pool, List<Failure> failures) {
    replace(
        context,
        old ->
            old.subject().equals(EventSubject.vm(vm))
                && Set.of(Step.SNAPSHOT, Step.POOL_FULL).contains(old.cause().step()),
        pool,
        failures);
  }

  /// Replaces the failures of a rule for all domains with those of a run outside upkeep.
  ///
  /// @param subjects of all domains that the run has covered
  public static void replaceOfRule(
      OperationContext context, Set<EventSubject> subjects, List<Failure> failures) {
    replace(
        context,
        old -> subjects.contains(old.subject()) && old.cause().step() == Step.RULE,
        null,
        failures);
  }

  static void replace(
      OperationContext context,
      Predicate<Failure> outdated,
      @Nullable String pool,
      List<Failure> failures) {
    List<UpkeepFailure> before;
    try {
      before = read(context);
    } catch (UncheckedIOException _) {
      // The checks report the file, and the next upkeep replaces it.
      return;
    }
    List<UpkeepFailure> all = new ArrayList<>(before);
    all.removeIf(each -> outdated.test(each.failure));
    failures.forEach(each -> all.add(new UpkeepFailure(pool, each, false)));
    if (!all.equals(before)) {
      write(context, all.stream().distinct().toList());
    }
  }

  static List<UpkeepFailure> read(OperationContext context) {
    Path file = context.home().resolve(FILE);
    try {
      return List.of(ApiJson.read(Files.readString(file), UpkeepFailure[].class));
    } catch (NoSuchFileException _) {
      return List.of();
    } catch (IOException | JacksonException e) {
      throw new UncheckedIOException(new IOException(file + " is unreadable", e));
    }
  }

  /// A failure is only a warning, because upkeep must run on a full file system.
  static void write(OperationContext context, List<UpkeepFailure> all) {
    Path file = context.home().resolve(FILE);
    try {
      if (all.isEmpty()) {
        Files.deleteIfExists(file);
      } else {
        AtomicFile.of(file).write(ApiJson.compact(all) + "\n");
      }
    } catch (IOException e) {
      context.warn("cannot write %s: %s".formatted(file, e.getMessage()));
    }
  }
}
