// SPDX-License-Identifier: Apache-2.0
package io.varve.engine;

import io.varve.engine.catalog.Catalog;
import io.varve.engine.model.StoreReserve;
import java.nio.file.Path;
import java.time.Duration;
import java.time.InstantSource;
import java.time.ZoneId;
import java.util.UUID;
import java.util.function.Supplier;

/// The settings and dependencies of an engine.
///
/// @param home an existing directory for the catalog and the lock files of external pools
/// @param catalog closed with the engine
/// @param clock supplies the timestamps of snapshots, disks and layers
/// @param zone the time zone of job windows
/// @param ids generates new IDs
/// @param progress receives the progress of long operations
/// @param lockWait how long an operation waits for another Varve process before it throws
///   [BusyException]
/// @param pause sleeps between retries
/// @param steps called before each journaled step
/// @param reserve free space that copies and merges leave for VMs
public record EngineConfig(
    Path home,
    Catalog catalog,
    InstantSource clock,
    ZoneId zone,
    Supplier<UUID> ids,
    ProgressListener progress,
    Duration lockWait,
    Pause pause,
    StepHook steps,
    StoreReserve reserve) {
  /// Returns the defaults: the system clock, random IDs, and a lock timeout of five seconds.
  public static EngineConfig of(Path home, Catalog catalog) {
    return new EngineConfig(
        home,
        catalog,
        InstantSource.system(),
        ZoneId.systemDefault(),
        UUID::randomUUID,
        ProgressListener.NONE,
        Duration.ofSeconds(5),
        Pause.REAL,
        StepHook.NONE,
        StoreReserve.USUAL);
  }

  public EngineConfig withProgress(ProgressListener listener) {
    return new EngineConfig(
        home, catalog, clock, zone, ids, listener, lockWait, pause, steps, reserve);
  }

  public EngineConfig withClock(InstantSource source) {
    return new EngineConfig(
        home, catalog, source, zone, ids, progress, lockWait, pause, steps, reserve);
  }

  public EngineConfig withIds(Supplier<UUID> source) {
    return new EngineConfig(
        home, catalog, clock, zone, source, progress, lockWait, pause, steps, reserve);
  }

  public EngineConfig withLockWait(Duration wait) {
    return new EngineConfig(home, catalog, clock, zone, ids, progress, wait, pause, steps, reserve);
  }

  public EngineConfig withSteps(StepHook hook) {
    return new EngineConfig(
        home, catalog, clock, zone, ids, progress, lockWait, pause, hook, reserve);
  }

  public EngineConfig withZone(ZoneId newZone) {
    return new EngineConfig(
        home, catalog, clock, newZone, ids, progress, lockWait, pause, steps, reserve);
  }

  public EngineConfig withPause(Pause newPause) {
    return new EngineConfig(
        home, catalog, clock, zone, ids, progress, lockWait, newPause, steps, reserve);
  }

  public EngineConfig withReserve(StoreReserve newReserve) {
    return new EngineConfig(
        home, catalog, clock, zone, ids, progress, lockWait, pause, steps, newReserve);
  }
}
