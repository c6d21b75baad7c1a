// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.shared;

import io.varve.engine.VarveException;
import io.varve.engine.model.PoolSpec;
import java.nio.file.Path;
import java.util.List;
import java.util.Set;
import java.util.UUID;
import org.jspecify.annotations.Nullable;

/// Marks pools as belonging to a cluster. Only its members may change such a pool. Thread-safe;
/// throws [io.varve.engine.VarveException].
public interface SharedPools {
  /// A shared pool in this home's catalog.
  ///
  /// @param path where this host has mounted it
  /// @param trusted mounts that are not known to be safe are accepted
  record SharedPool(UUID id, String name, Path path, UUID cluster, boolean trusted) {}

  /// What a file in the home's `follows`, `verify` or `excluded` applies to.
  ///
  /// @param pools the names of its pools; empty if the file is damaged or its subject is not found
  /// @param byId it names a VM or disk by its ID, and so means the same one in every home
  /// @param destination of a replication
  record Subject(List<String> pools, boolean byId, @Nullable String destination) {}

  /// Asks no VM.
  Subject subjectOf(String folder, String name, String text);

  /// The shared pools of this home, by their last known rows.
  List<SharedPool> list();

  /// Why this host cannot read a pool's metadata now, and has only the last known rows; null if it
  /// can.
  @Nullable VarveException unavailable(String pool);

  /// The same for all pools on virtual storage, because an unread pool may be shared.
  List<VarveException> unavailable();

  /// True if no cluster shares a pool, but other hosts have changed it or may mount it.
  boolean hasUncoordinatedHosts(String pool);

  /// Makes a pool shared by this home's cluster. It may be repeated.
  ///
  /// @throws io.varve.engine.RefusedException if this home is in no cluster, or the pool is on
  ///   external storage or belongs to another cluster
  SharedPool share(String pool, boolean trust);

  /// Accepts only mounts that are known to be safe.
  default SharedPool share(String pool) {
    return share(pool, false);
  }

  /// The shared pool in a directory, whether or not it is in the catalog; null if there is none.
  @Nullable SharedPool find(Path folder);

  /// Creates a shared pool. If the directory has this cluster's pool of that name, returns it and
  /// does not add it to the catalog. Several hosts may call it at once.
  SharedPool create(PoolSpec spec, boolean trust);

  /// @throws io.varve.engine.RefusedException if this host's mount of the directory is not known to
  ///   be safe, and is not trusted
  void requireSafe(Path folder, boolean trust);

  /// Adds the shared pool in a directory to the catalog, without a scan. It may be repeated.
  void add(Path folder, boolean trust);

  /// Takes a pool out of its cluster. Any host may call it, because the cluster may be gone.
  ///
  /// @throws io.varve.engine.BusyException if another host owns one of its disks
  void unshare(String pool);

  /// Replaces the members by which [io.varve.engine.internal.store.pool.CapabilityPolicy] judges a
  /// shared pool. Writes nothing if they are unchanged.
  void setMembers(UUID pool, Set<String> hosts, Set<String> witnesses);
}
