// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.health;

import io.varve.api.ApiException;
import io.varve.api.Permission;
import io.varve.api.Problem;
import io.varve.engine.file.AtomicFile;
import io.varve.ops.OperationContext;
import io.varve.ops.Problems;
import io.varve.ops.failover.ClusterHealth;
import io.varve.ops.json.ApiJson;
import io.varve.ops.sharing.CephChecks;
import io.varve.ops.sharing.ClusterSettings;
import io.varve.ops.sharing.SharedUpkeep;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.file.Files;
import java.nio.file.NoSuchFileException;
import java.nio.file.Path;
import java.time.Duration;
import java.time.Instant;
import java.util.ArrayList;
import java.util.List;
import java.util.Objects;
import java.util.Set;
import org.jspecify.annotations.Nullable;
import tools.jackson.core.JacksonException;

/// Runs the slow checks of a cluster, and stores their results in the home for [Checks].
public final class TakeoverReadiness {
  private static final String FILE = "takeover-checks.json";

  /// The checks connect from every host to every destination.
  private static final Duration INTERVAL = Duration.ofHours(1);

  /// @param pool null for the settings of the hosts
  record Result(
      @Nullable String pool, Instant time, List<Problem> problems, List<Problem> advice) {}

  private TakeoverReadiness() {}

  /// Whether a failed host would stay fenced from a pool.
  public static List<Problem> fencing(OperationContext context, String pool) {
    List<Problem> problems = CephChecks.problems(context, pool);
    store(context, new Result(pool, context.clock().instant(), problems, List.of()));
    return problems;
  }

  /// Whether every host can run the cluster's hooks and replications.
  public static List<Problem> settings(OperationContext context) {
    List<Problem> advice = ClusterSettings.soleReplications(context);
    advice.forEach(each -> context.warn(each.detail()));
    return settings(context, advice);
  }

  private static List<Problem> settings(OperationContext context, List<Problem> advice) {
    List<Problem> problems = ClusterSettings.problems(context);
    store(context, new Result(null, context.clock().instant(), problems, advice));
    return problems;
  }

  /// For upkeep. A check that has found a problem is always due.
  public static void refreshIfDue(OperationContext context) {
    if (!canCheck(context)) {
      return;
    }
    Instant now = context.clock().instant();
    List<Result> stored = readOrWarn(context);
    Set<String> pools = SharedUpkeep.sharedPools(context);
    if (pools.isEmpty()
        || (stored.stream().anyMatch(each -> each.pool == null)
            && stored.stream()
                .filter(each -> each.pool == null || pools.contains(each.pool))
                .allMatch(each ->
                    each.problems.isEmpty()
                        && Duration.between(each.time, now).abs().compareTo(INTERVAL) < 0))) {
      return;
    }
    try {
      pools.forEach(pool -> fencing(context, pool));
      settings(context, ClusterSettings.soleReplications(context));
    } catch (ApiException e) {
      context.warn("the cluster was not checked: " + e.problem().detail());
    }
  }

  /// Otherwise a check finds nothing, which must not end a finding.
  private static boolean canCheck(OperationContext context) {
    return context.caller().has(Permission.ADMINISTER)
        && !context.caller().isLimitedToPools()
        && context
            .cluster()
            .filter(cluster -> ClusterHealth.isHostWithQuorum(cluster, cluster.recentView()))
            .isPresent();
  }

  static List<Result> read(OperationContext context) {
    Path file = context.home().resolve(FILE);
    try {
      return List.of(ApiJson.read(Files.readString(file), Result[].class));
    } catch (NoSuchFileException _) {
      return List.of();
    } catch (IOException | JacksonException e) {
      throw new UncheckedIOException(new IOException(file + " is unreadable", e));
    }
  }

  private static List<Result> readOrWarn(OperationContext context) {
    try {
      return read(context);
    } catch (UncheckedIOException e) {
      context.warn(Problems.of(e).detail() + ", and is replaced");
      return List.of();
    }
  }

  /// A failure is only a warning, because the caller has the result.
  private static synchronized void store(OperationContext context, Result result) {
    if (!canCheck(context)) {
      return;
    }
    List<Result> all = new ArrayList<>(readOrWarn(context));
    all.removeIf(each -> Objects.equals(each.pool, result.pool));
    all.add(result);
    Path file = context.home().resolve(FILE);
    try {
      AtomicFile.of(file).write(ApiJson.compact(all) + "\n");
    } catch (IOException e) {
      context.warn("cannot write %s: %s".formatted(file, e.getMessage()));
    }
  }
}
