// SPDX-License-Identifier: Apache-2.0
package io.varve.server.cluster;

import io.varve.api.ApiException;
import io.varve.api.Problem;
import io.varve.ops.cluster.ClusterStore;
import io.varve.server.etcd.EtcdGateway;
import io.varve.server.etcd.EtcdKeys;
import java.util.List;
import java.util.Optional;
import java.util.function.LongSupplier;

/// The cluster's store in etcd.
final class SealedStore implements ClusterStore {
  private final MemberRegistry registry;
  private final EtcdKeys keys;
  private final Seal seal;
  private final LongSupplier lease;

  /// @param lease this host's, or 0 if it has none yet
  SealedStore(MemberRegistry registry, Seal seal, LongSupplier lease) {
    this.registry = registry;
    this.keys = registry.keys();
    this.seal = seal;
    this.lease = lease;
  }

  @Override
  public long revision() {
    return withQuorum(() -> registry.gateway().revision(EtcdGateway.PATIENCE));
  }

  @Override
  public Optional<Entry> get(String key) {
    return withQuorum(() -> keys.get(key)).map(this::open);
  }

  @Override
  public List<Entry> list(String prefix) {
    return withQuorum(() -> keys.list(prefix)).entries().stream().map(this::open).toList();
  }

  /// etcd checks revocations only for new connections, so a removed host stops by itself.
  private <T> T withQuorum(ClusterProblems.EtcdCall<T> call) {
    Problem problem = registry.standing();
    if (problem != null) {
      throw new ApiException(problem);
    }
    return ClusterProblems.withQuorum(call);
  }

  private Entry open(Entry entry) {
    String value =
        seal.open(entry.key(), entry.value())
            .orElseThrow(() ->
                ClusterProblems.refused(
                    "store-damaged",
                    "the key '" + entry.key() + "' in etcd was not written by a host",
                    "Find out who changed it, then start a new etcd: varve cluster rebuild"
                        + " --force"));
    return new Entry(entry.key(), value, entry.revision());
  }

  @Override
  public void put(String key, String value, Lifetime lifetime) {
    write(keys.transaction(), key, value, lifetime);
  }

  @Override
  public boolean compareAndSet(String key, long revision, String value, Lifetime lifetime) {
    return write(keys.transaction().ifRevision(key, revision), key, value, lifetime);
  }

  private boolean write(EtcdKeys.Transaction change, String key, String value, Lifetime lifetime) {
    long id = lifetime == Lifetime.LEASE ? lease.getAsLong() : 0;
    if (lifetime == Lifetime.LEASE && id == 0) {
      throw new ApiException(
          ClusterProblems.noQuorum("this host has no lease", "Check it: varve cluster status"));
    }
    return withQuorum(change.put(key, seal.seal(key, value), id)::commit);
  }

  @Override
  public boolean delete(String key) {
    return withQuorum(() -> keys.delete(key));
  }

  @Override
  public boolean compareAndDelete(String key, long revision) {
    return withQuorum(keys.transaction().ifRevision(key, revision).delete(key)::commit);
  }
}
