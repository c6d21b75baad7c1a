// SPDX-License-Identifier: Apache-2.0
package io.varve.server.cluster;

import io.varve.engine.internal.store.host.LocalHost;
import io.varve.ops.Handlers;
import io.varve.ops.Problems;
import io.varve.ops.cluster.Cluster;
import io.varve.ops.cluster.Membership;
import io.varve.server.auth.Authenticator;
import io.varve.server.etcd.LocalEtcd;
import io.varve.server.http.HttpHandler;
import io.varve.server.runtime.PeriodicTasks;
import io.varve.server.runtime.ServerLog;
import java.io.Closeable;
import java.io.IOException;
import java.nio.file.Path;
import java.time.InstantSource;
import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.Deque;
import java.util.List;
import java.util.Objects;
import java.util.Optional;
import java.util.function.Function;
import org.jspecify.annotations.Nullable;

/// Whether a server is in a cluster. On a single host it costs one check for a file. Thread-safe.
public final class ServerMembership implements Membership, Closeable {
  private final Path home;
  private final ClusterFiles files;
  private final InstantSource clock;
  private final PeriodicTasks periodic;
  private final ServerLog log;
  private final List<Function<Cluster, Closeable>> tasks = new ArrayList<>();
  private final Deque<Closeable> running = new ArrayDeque<>();
  private volatile @Nullable ClusterNode node;
  private volatile @Nullable Function<Authenticator, HttpHandler> api;
  private boolean started;
  private boolean closed;

  /// Reads the membership, so that [#cluster] is right before any request runs.
  public ServerMembership(Path home, InstantSource clock, PeriodicTasks periodic, ServerLog log) {
    this.periodic = periodic;
    this.home = home;
    this.files = new ClusterFiles(home);
    this.clock = clock;
    this.log = log;
    if (files.isMember()) {
      try {
        node = load();
      } catch (IOException | RuntimeException e) {
        // Guests need the server even so.
        log.error("cannot take part in the cluster: " + Problems.of(e).detail());
      }
    }
  }

  private ClusterNode load() throws IOException {
    NodeConfig config = files.read();
    files.admitEngine(config);
    NodeContext context =
        new NodeContext(
            config,
            LocalHost.of(home),
            home,
            files,
            new LocalEtcd(files.etcd()),
            new ClusterLog(log));
    return new ClusterNode(
        context, each -> Objects.requireNonNull(api).apply(each), clock, periodic.group());
  }

  /// Protects this host from an automatic takeover for as long as its server takes to start.
  public synchronized void announceStartup() {
    ClusterNode current = node;
    if (current != null) {
      current.announceStartup();
    }
  }

  public void register(Handlers handlers) {
    ClusterHandlers.register(handlers, this);
  }

  /// Starts to take part, once all handlers are registered.
  ///
  /// @param operations serves the requests of other hosts
  public synchronized void start(Function<Authenticator, HttpHandler> operations) {
    api = operations;
    activate();
  }

  private void activate() {
    ClusterNode current = node;
    if (current != null) {
      started = true;
      tasks.forEach(this::run);
      current.start();
    }
  }

  private void run(Function<Cluster, Closeable> task) {
    ClusterNode current = node;
    if (started && current != null && !current.config().witness()) {
      running.push(task.apply(current));
    }
  }

  @Override
  public Optional<Cluster> cluster() {
    ClusterNode current = node;
    return current == null ? Optional.empty() : Optional.of(current);
  }

  @Override
  public synchronized void whileMember(Function<Cluster, Closeable> task) {
    tasks.add(task);
    run(task);
  }

  /// Updates the home's copy of the cluster's API tokens, unless there is no quorum.
  public void refreshTokens() {
    ClusterNode current = node;
    if (current != null && current.recentView().hasQuorum()) {
      current.view();
    }
  }

  ClusterFiles files() {
    return files;
  }

  @Nullable ClusterNode node() {
    return node;
  }

  /// @throws ApiException if this host is in no cluster, or its membership is unreadable
  ClusterNode requireNode() {
    ClusterNode current = node;
    if (current != null) {
      return current;
    }
    if (files.isMember()) {
      throw ClusterProblems.refused(
          "cluster-unreadable",
          "the server could not read this host's membership; its log has the reason",
          "Repair it and restart the server, or join again after: varve cluster leave --force");
    }
    throw ClusterProblems.notAMember();
  }

  /// Takes part with the membership that was just written.
  synchronized ClusterNode enter() throws IOException {
    if (closed) {
      throw new IOException("the server is stopping");
    }
    ClusterNode entered = load();
    node = entered;
    activate();
    return entered;
  }

  /// Stops the tasks and the node, which has no quorum from then on. etcd keeps running.
  synchronized void exit() throws IOException {
    started = false;
    try (ClusterNode _ = node) {
      for (Closeable task; (task = running.poll()) != null; ) {
        try {
          task.close();
        } catch (IOException | RuntimeException e) {
          log.warning("cluster: cannot stop a task: " + Problems.of(e).detail());
        }
      }
    }
  }

  /// Makes this a single host, after [#exit].
  synchronized void forget() throws IOException {
    files.delete();
    node = null;
  }

  @Override
  public synchronized void close() throws IOException {
    closed = true;
    exit();
  }
}
