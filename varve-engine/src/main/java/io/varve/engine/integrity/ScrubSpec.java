// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.integrity;

import java.time.Duration;
import org.jspecify.annotations.Nullable;

/// The scope and rate limit of a scrub.
///
/// @param disk only the layers of this disk and those that back them; null for the whole pool
/// @param bytesPerSecond 0 for no limit
/// @param damagedOnly only files with recorded damage
/// @param olderThan only files whose last verification is older than this; null for everything
/// @param budget no further layer is started after this time; null for no limit
/// @param discardChanges a repair also undoes what another program has written
public record ScrubSpec(
    String pool,
    @Nullable String disk,
    long bytesPerSecond,
    boolean damagedOnly,
    @Nullable Duration olderThan,
    @Nullable Duration budget,
    boolean discardChanges) {
  public static ScrubSpec of(String pool) {
    return new ScrubSpec(pool, null, 0, false, null, null, false);
  }

  public ScrubSpec withDisk(@Nullable String name) {
    return new ScrubSpec(
        pool, name, bytesPerSecond, damagedOnly, olderThan, budget, discardChanges);
  }

  public ScrubSpec withRate(long limit) {
    return new ScrubSpec(pool, disk, limit, damagedOnly, olderThan, budget, discardChanges);
  }

  public ScrubSpec withDamagedOnly(boolean only) {
    return new ScrubSpec(pool, disk, bytesPerSecond, only, olderThan, budget, discardChanges);
  }

  public ScrubSpec withOlderThan(Duration age) {
    return new ScrubSpec(pool, disk, bytesPerSecond, damagedOnly, age, budget, discardChanges);
  }

  public ScrubSpec withBudget(Duration time) {
    return new ScrubSpec(pool, disk, bytesPerSecond, damagedOnly, olderThan, time, discardChanges);
  }

  public ScrubSpec withDiscardChanges(boolean discard) {
    return new ScrubSpec(pool, disk, bytesPerSecond, damagedOnly, olderThan, budget, discard);
  }
}
