// SPDX-License-Identifier: Apache-2.0
package io.varve.engine;

import java.util.ServiceLoader;

/// The entry point of the engine, which manages pools, disks, snapshots, clones and disk contents.
///
/// **Threads.** Everything may be called from any thread. Operations on disks that share layers
/// exclude each other, also between processes; operations on others run concurrently.
///
/// **Crashes.** An interrupted operation is completed or rolled back by the next process that uses
/// its disk.
public interface Varve extends AutoCloseable {
  Pools pools();

  Disks disks();

  Snapshots snapshots();

  Clones clones();

  DiskData data();

  Diffs diffs();

  Upkeep upkeep();

  Jobs jobs();

  Space space();

  Vms vms();

  /// Scheduled snapshots, and the descriptions and expiry times of snapshots.
  Schedules schedules();

  Copies copies();

  /// Moves VMs and disks into, out of and between pools.
  Relocations relocations();

  /// Closes the catalog. Sessions that are still open stay usable; their I/O counters are lost.
  @Override
  void close();

  /// Opens an engine on a catalog. Touches no pool.
  static Varve open(EngineConfig config) {
    return ServiceLoader.load(Factory.class, Varve.class.getClassLoader())
        .findFirst()
        .orElseThrow(() ->
            new IllegalStateException(
                "META-INF/services/%s of varve-engine is missing from the class path"
                    .formatted(Factory.class.getName())))
        .open(config);
  }

  /// Connects this API to its implementation, so that the API does not depend on it. Applications
  /// call [Varve#open] instead.
  interface Factory {
    Varve open(EngineConfig config);
  }
}
