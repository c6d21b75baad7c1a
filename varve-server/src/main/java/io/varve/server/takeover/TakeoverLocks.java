// SPDX-License-Identifier: Apache-2.0
package io.varve.server.takeover;

import io.varve.api.ApiException;
import io.varve.ops.cluster.Cluster;
import io.varve.ops.cluster.ClusterStore;
import io.varve.ops.cluster.ClusterStore.Lifetime;
import java.util.HashSet;
import java.util.List;
import java.util.Set;
import java.util.UUID;

/// Keeps two hosts from working on one takeover. A lock ends with its holder's lease, so it only
/// saves work: each disk and each VM changes hands by a compare-and-set of its own. Thread-safe.
final class TakeoverLocks {
  private static final String PREFIX = "takeover/locks/";

  /// Held for one request.
  static String running(UUID host) {
    return PREFIX + host + "/running";
  }

  /// Held from the decision for an automatic takeover until the host is disarmed.
  static String automatic(UUID host) {
    return PREFIX + host + "/automatic";
  }

  private final ClusterStore store;
  private final String self;
  private final Set<String> held = new HashSet<>();

  /// Released here, but perhaps not yet in the store.
  private final Set<String> released = new HashSet<>();

  TakeoverLocks(Cluster cluster) {
    this.store = cluster.store();
    this.self = cluster.hostId().toString();
  }

  synchronized boolean tryLock(String key) {
    if (held.contains(key)) {
      return false;
    }
    released.add(key);
    if (store.compareAndSet(key, ClusterStore.ABSENT, self, Lifetime.LEASE)) {
      released.remove(key);
      return held.add(key);
    }
    return false;
  }

  synchronized void unlock(String key) {
    held.remove(key);
    released.add(key);
    try {
      deleteReleased();
    } catch (ApiException e) {
      // Without a quorum, the next call of deleteReleased does it.
      if (!e.is("no-quorum")) {
        throw e;
      }
    }
  }

  /// Called periodically.
  synchronized void deleteReleased() {
    for (String key : List.copyOf(released)) {
      store
          .get(key)
          .filter(entry -> entry.value().equals(self))
          .ifPresent(entry -> store.compareAndDelete(key, entry.revision()));
      released.remove(key);
    }
  }

  boolean isLocked(String key) {
    return store.get(key).isPresent();
  }
}
