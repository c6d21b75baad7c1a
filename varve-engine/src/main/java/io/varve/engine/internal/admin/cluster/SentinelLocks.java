// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.admin.cluster;

import io.varve.engine.DiskAddress;
import io.varve.engine.internal.store.pool.Fence;
import io.varve.engine.internal.store.pool.PoolLocks;
import io.varve.engine.internal.store.pool.Problems;
import io.varve.engine.shared.LockMonitor;
import io.varve.ffi.Fd;
import io.varve.image.storage.ImageUse;
import java.io.IOException;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.Collections;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.UUID;
import java.util.stream.Collectors;

/// Holds one lock in each NFS pool in which this host has a disk open. A server revokes all locks
/// of a host together, so the loss of this one stands for those of QEMU. They cannot be tested
/// directly, because this host's kernel still lists them.
final class SentinelLocks implements LockMonitor {
  /// A disk that this host has open.
  ///
  /// @param pool the directory of its pool
  /// @param file its active layer
  record OpenDisk(UUID id, DiskAddress address, Path pool, Path file) {}

  /// See [Fence#stillLocks].
  interface LockTest {
    boolean holds(Fd sentinel) throws IOException;
  }

  private final Problems.Body<List<OpenDisk>> disks;
  private final LockTest test;
  private final Map<Path, Fd> sentinels = new HashMap<>();

  /// The processes that had each disk open when its lock was lost.
  private final Map<UUID, List<Long>> holders = new HashMap<>();

  private volatile List<DiskAddress> failed = List.of();

  SentinelLocks(Problems.Body<List<OpenDisk>> disks, LockTest test) {
    this.disks = disks;
    this.test = test;
  }

  @Override
  public synchronized List<DiskAddress> check() throws IOException {
    Set<Path> pools = disks.run().stream().map(OpenDisk::pool).collect(Collectors.toSet());
    List<Path> revoked = new ArrayList<>();
    for (Path pool : List.copyOf(sentinels.keySet())) {
      // An unused pool can be unmounted.
      if (!pools.contains(pool)) {
        release(pool);
      }
    }
    for (Path pool : pools) {
      Fd sentinel = sentinels.get(pool);
      if (sentinel == null) {
        sentinel = Fd.open(pool.resolve(PoolLocks.LOCK_FILE), 0);
        sentinels.put(pool, sentinel);
      }
      if (!test.holds(sentinel)) {
        revoked.add(pool);
      }
    }
    if (revoked.isEmpty() && holders.isEmpty()) {
      return List.of();
    }
    List<DiskAddress> lost = update(revoked);
    for (Path pool : revoked) {
      release(pool);
    }
    return lost;
  }

  /// Lists the disks again, because they may have been taken over during the outage.
  private List<DiskAddress> update(List<Path> revoked) throws IOException {
    List<DiskAddress> lost = new ArrayList<>();
    List<DiskAddress> open = new ArrayList<>();
    Map<UUID, List<Long>> remaining = new HashMap<>();
    for (OpenDisk disk : disks.run()) {
      List<Long> now = ImageUse.holders(disk.file());
      boolean known = !Collections.disjoint(holders.getOrDefault(disk.id(), List.of()), now);
      if (known || (revoked.contains(disk.pool()) && !now.isEmpty())) {
        remaining.put(disk.id(), now);
        open.add(disk.address());
        if (!known) {
          lost.add(disk.address());
        }
      }
    }
    holders.clear();
    holders.putAll(remaining);
    failed = List.copyOf(open);
    return lost;
  }

  private void release(Path pool) throws IOException {
    Fd sentinel = sentinels.remove(pool);
    if (sentinel != null) {
      sentinel.close();
    }
  }

  @Override
  public List<DiskAddress> failedDisks() {
    return failed;
  }

  @Override
  public synchronized void close() throws IOException {
    for (Path pool : List.copyOf(sentinels.keySet())) {
      release(pool);
    }
  }
}
