// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.cluster;

import java.util.List;
import java.util.Optional;

/// A small linearizable key-value store that all members share. Thread-safe.
///
/// Its content is lost when the cluster is rebuilt, so it must never hold the only record of
/// anything about data. Keys that begin with `hosts/`, `alive/`, `maintenance/`, `revoked/`,
/// `join/`, `starting/` or `tokens/` are taken. A witness cannot use it.
///
/// Every method throws an `ApiException` with the code `no-quorum` if no majority answers within a
/// few seconds. A write may then still take effect.
public interface ClusterStore {
  /// The revision of a key that does not exist.
  long ABSENT = 0;

  /// @param revision grows with each change of the key
  record Entry(String key, String value, long revision) {}

  /// How long a key exists.
  enum Lifetime {
    /// Until it is deleted.
    PERMANENT,
    /// Also ends with this host's lease, five seconds after its server last reached a majority.
    LEASE
  }

  /// A number that grows whenever any key changes; [#ABSENT] if this process cannot tell.
  default long revision() {
    return ABSENT;
  }

  Optional<Entry> get(String key);

  /// The entries whose keys begin with `prefix`, in the order of their keys.
  List<Entry> list(String prefix);

  void put(String key, String value, Lifetime lifetime);

  /// Writes the key only if it still has this revision, which may be [#ABSENT].
  boolean compareAndSet(String key, long revision, String value, Lifetime lifetime);

  /// Returns false if the key did not exist. Of several concurrent calls, one returns true.
  boolean delete(String key);

  /// Deletes the key only if it still has this revision.
  boolean compareAndDelete(String key, long revision);
}
