// SPDX-License-Identifier: Apache-2.0
package io.varve.server.takeover;

import io.varve.api.Client;
import io.varve.api.Problem;
import io.varve.ops.auth.Caller;
import io.varve.ops.cluster.Cluster;
import io.varve.ops.cluster.ClusterStore;
import io.varve.ops.cluster.ClusterView;
import io.varve.ops.cluster.Member;
import io.varve.ops.cluster.PeerService;
import io.varve.ops.cluster.PeerStream;
import java.io.Closeable;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.TreeMap;
import java.util.UUID;
import org.jspecify.annotations.Nullable;

/// A cluster without etcd or a network, whose members a test sets. Not thread-safe.
final class MemoryCluster implements Cluster, ClusterStore {
  enum State {
    UP,
    DOWN,
    WITNESS,
    UP_IN_MAINTENANCE,
    DOWN_IN_MAINTENANCE
  }

  private final Map<String, Member> members = new TreeMap<>();
  private final Map<String, Entry> entries = new TreeMap<>();
  private final UUID self;
  private long revision;
  boolean quorum = true;

  /// Of the members that are added or changed from now on.
  String version = "0.3.0";

  /// The result of [#recentView]; null for the current view.
  @Nullable ClusterView outdated;

  /// Runs after each call of [#view].
  Runnable afterView = () -> {};

  MemoryCluster(UUID self) {
    this.self = self;
  }

  /// The host `hN` has the address `192.0.2.N`.
  void put(String name, UUID id, State state) {
    boolean alive = state != State.DOWN && state != State.DOWN_IN_MAINTENANCE;
    boolean maintenance = state == State.UP_IN_MAINTENANCE || state == State.DOWN_IN_MAINTENANCE;
    String address = "192.0.2." + name.substring(1);
    members.put(
        name,
        new Member(
            id, name, address, 1, state == State.WITNESS, version, alive, null, maintenance));
  }

  void set(String name, State state) {
    put(name, members.get(name).id(), state);
  }

  void remove(String name) {
    members.remove(name);
  }

  private ClusterView current() {
    return new ClusterView(
        List.copyOf(members.values()), quorum ? null : Problem.of(503, "no-quorum", "lost", null));
  }

  @Override
  public UUID id() {
    return new UUID(1, 1);
  }

  @Override
  public UUID hostId() {
    return self;
  }

  @Override
  public ClusterView view() {
    ClusterView view = current();
    afterView.run();
    return view;
  }

  @Override
  public ClusterView recentView() {
    return outdated == null ? current() : outdated;
  }

  @Override
  public ClusterStore store() {
    return this;
  }

  @Override
  public void setMaintenance(UUID host, boolean maintenance) {
    throw new UnsupportedOperationException("the test sets the members");
  }

  @Override
  public Client peer(Member host, Caller caller, String requestId) {
    throw new UnsupportedOperationException("no network");
  }

  @Override
  public PeerStream connect(Member host, String service) {
    throw new UnsupportedOperationException("no network");
  }

  @Override
  public Closeable listen(String service, PeerService handler) {
    throw new UnsupportedOperationException("no network");
  }

  @Override
  public Optional<Entry> get(String key) {
    return Optional.ofNullable(entries.get(key));
  }

  @Override
  public List<Entry> list(String prefix) {
    return entries.values().stream().filter(entry -> entry.key().startsWith(prefix)).toList();
  }

  @Override
  public void put(String key, String value, Lifetime lifetime) {
    entries.put(key, new Entry(key, value, ++revision));
  }

  private boolean hasRevision(String key, long expected) {
    return get(key).map(Entry::revision).orElse(ABSENT) == expected;
  }

  @Override
  public boolean compareAndSet(String key, long expected, String value, Lifetime lifetime) {
    boolean current = hasRevision(key, expected);
    if (current) {
      put(key, value, lifetime);
    }
    return current;
  }

  @Override
  public boolean delete(String key) {
    return entries.remove(key) != null;
  }

  @Override
  public boolean compareAndDelete(String key, long expected) {
    return hasRevision(key, expected) && delete(key);
  }
}
