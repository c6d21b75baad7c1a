// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.pool;

import io.varve.api.ApiException;
import io.varve.api.host.PoolTakeover;
import io.varve.api.pool.ConfiguredPool;
import io.varve.api.pool.Pool;
import io.varve.api.pool.PoolKind;
import io.varve.api.pool.SetPool;
import io.varve.api.pool.Switch;
import io.varve.engine.Pools;
import io.varve.engine.model.CompactionPolicy;
import io.varve.engine.model.PoolView;
import io.varve.engine.model.StoreReserve;
import io.varve.engine.shared.TakeoverPolicy;
import io.varve.engine.shared.Takeovers;
import io.varve.ops.Enums;
import io.varve.ops.Fields;
import io.varve.ops.OperationContext;
import java.time.Duration;
import java.util.Arrays;
import org.jspecify.annotations.Nullable;

/// Changes the settings of a pool. Every value is parsed before the first one is stored.
final class PoolSettings {
  private static final int MAX_DEPTH = 1 << 14;
  private static final long LOWEST_RATE = 1 << 20;

  private PoolSettings() {}

  static ConfiguredPool set(SetPool request, OperationContext context) {
    String pool = request.pool();
    if (request.equals(SetPool.of(pool).build())) {
      throw ApiException.usage("nothing to set", "give a setting, for example `undeleteFor` 24h");
    }
    Pools pools = context.varve().pools();
    Duration undeleteFor = Fields.duration("undeleteFor", request.undeleteFor());
    StoreReserve reserve = request.reserve() == null ? null : reserve(request.reserve());
    Long readRate = Fields.size("readRate", request.readRate());
    if (readRate != null && readRate != 0 && (readRate < LOWEST_RATE || readRate > 1L << 50)) {
      throw ApiException.usage(
          "`readRate` must be at least 1M, or 0 for no limit", "write: `readRate` 50M");
    }
    CompactionPolicy policy = policy(request, pools.compaction(pool));
    IoModes.requireSupported(context, pool, request.ioMode());
    PoolTakeover takeover = takeover(request, context.internals().takeovers());
    if (request.extendedL2() != null) {
      pools.setExtendedL2(pool, request.extendedL2() == Switch.ON);
    }
    if (request.autoRefresh() != null) {
      pools.setAutoRefresh(pool, request.autoRefresh() == Switch.ON);
    }
    if (readRate != null) {
      pools.setReadRate(pool, readRate);
    }
    if (reserve != null) {
      pools.setReserve(pool, reserve);
    }
    IoModes.set(context, pool, null, request.ioMode());
    PoolView after = pools.setCompaction(pool, policy);
    if (undeleteFor != null) {
      after = pools.setUndelete(pool, undeleteFor);
    }
    Pool result = PoolResults.of(after);
    return new ConfiguredPool(
        result,
        result.kind() == PoolKind.VIRTUAL ? Reserves.result(pools.reserve(pool)) : null,
        takeover,
        IoModes.show(context, pool, null),
        autoRefresh(pools, result),
        readRate(pools, result));
  }

  static long readRate(Pools pools, Pool pool) {
    return pool.problem() == null ? pools.readRate(pool.name()) : 0;
  }

  static @Nullable Boolean autoRefresh(Pools pools, Pool pool) {
    return pool.kind() == PoolKind.VIRTUAL && pool.problem() == null
        ? pools.autoRefresh(pool.name())
        : null;
  }

  /// Stored first, because only a shared pool accepts it.
  private static @Nullable PoolTakeover takeover(SetPool request, Takeovers takeovers) {
    String word = request.takeover();
    Integer delay = request.takeoverDelay();
    if (word == null && delay == null) {
      return null;
    }
    if (delay != null && delay < 0) {
      throw ApiException.usage("`takeoverDelay` is negative", "give a number of seconds");
    }
    TakeoverPolicy old = takeovers.policy(request.pool());
    TakeoverPolicy policy =
        new TakeoverPolicy(
            word == null ? old.mode() : mode(word),
            delay == null ? old.delay() : Duration.ofSeconds(delay));
    takeovers.setPolicy(request.pool(), policy);
    return new PoolTakeover(request.pool(), Enums.word(policy.mode()), policy.delay().toSeconds());
  }

  private static TakeoverPolicy.Mode mode(String word) {
    return Arrays.stream(TakeoverPolicy.Mode.values())
        .filter(mode -> Enums.word(mode).equals(word))
        .findFirst()
        .orElseThrow(() ->
            ApiException.usage("`takeover` is '" + word + "'", "use manual, auto or restart"));
  }

  private static StoreReserve reserve(String text) {
    try {
      return Reserves.parse(text);
    } catch (IllegalArgumentException _) {
      throw ApiException.usage(
          "`reserve`: '" + text + "' is not a valid reserve", "use 20G, usual, or 3%");
    }
  }

  private static CompactionPolicy policy(SetPool request, CompactionPolicy old) {
    String depth = request.compactDepth();
    String dead = request.compactDead();
    return new CompactionPolicy(
        depth == null ? old.softDepth() : limit("compactDepth", depth, 2, MAX_DEPTH),
        dead == null
            ? old.deadPercent()
            : limit("compactDead", dead.replaceFirst("%$", ""), 1, 100));
  }

  /// 0 for `off`.
  private static int limit(String field, String text, int min, int max) {
    if (text.equals("off")) {
      return 0;
    }
    int number = text.matches("\\+?\\d{1,9}") ? Integer.parseInt(text) : -1;
    if (number < min || number > max) {
      throw ApiException.usage(
          "`%s` is '%s'".formatted(field, text),
          "give a number from %d to %d, or off".formatted(min, max));
    }
    return number;
  }
}
