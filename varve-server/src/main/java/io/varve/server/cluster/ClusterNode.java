// SPDX-License-Identifier: Apache-2.0
package io.varve.server.cluster;

import static io.varve.server.cluster.ClusterProblems.withQuorum;

import io.varve.api.ApiException;
import io.varve.api.Client;
import io.varve.api.Problem;
import io.varve.ops.auth.Caller;
import io.varve.ops.cluster.Cluster;
import io.varve.ops.cluster.ClusterStore;
import io.varve.ops.cluster.ClusterView;
import io.varve.ops.cluster.Member;
import io.varve.ops.cluster.PeerService;
import io.varve.ops.cluster.PeerStream;
import io.varve.server.auth.Authenticator;
import io.varve.server.etcd.EtcdKeys;
import io.varve.server.http.HttpExchange;
import io.varve.server.http.HttpHandler;
import io.varve.server.http.HttpListener;
import io.varve.server.http.ListeningSocket;
import io.varve.server.runtime.PeriodicTasks;
import io.varve.server.tls.ServerTrust;
import java.io.Closeable;
import java.io.IOException;
import java.time.Duration;
import java.time.InstantSource;
import java.util.Map;
import java.util.Set;
import java.util.UUID;
import java.util.concurrent.ConcurrentHashMap;
import java.util.function.Function;
import javax.net.ssl.SSLContext;
import org.jspecify.annotations.Nullable;

/// A server's part in its cluster: its lease, its etcd and its listeners.
final class ClusterNode implements Cluster, Closeable {
  private static final Duration TICK = Duration.ofSeconds(1);
  private static final Duration MEASURE = Duration.ofSeconds(2);
  private static final Duration QUICK_TICK = Duration.ofMillis(150);

  private static final Duration AFTER_FAILURE = Duration.ofMillis(300);

  private final NodeContext node;
  private final Function<Authenticator, HttpHandler> api;
  private final InstantSource clock;
  private final ServerTrust trust;
  private final MemberRegistry registry;
  private final Heartbeat heartbeat;
  private final VoterHealth health;
  private final VoterControl voters;
  private final Map<String, PeerService> services = new ConcurrentHashMap<>();
  private final Set<TlsStream> dialed = ConcurrentHashMap.newKeySet();
  private final PeriodicTasks.Group tasks;

  // Set by the heartbeat's thread.
  private volatile @Nullable StreamListener streams;
  private volatile @Nullable HttpListener requests;

  /// Uses no network yet.
  ClusterNode(
      NodeContext node,
      Function<Authenticator, HttpHandler> api,
      InstantSource clock,
      PeriodicTasks.Group tasks)
      throws IOException {
    this.tasks = tasks;
    this.node = node;
    this.api = api;
    this.clock = clock;
    this.trust = node.config().credentials().trust();
    this.registry = new MemberRegistry(node);
    this.heartbeat = new Heartbeat(node, registry.keys());
    this.health = new VoterHealth(node.config());
    this.voters = new VoterControl(node, registry, health);
  }

  /// Tells the other hosts that this server is starting, until it has its lease. Returns at once.
  void announceStartup() {
    if (!config().witness() && registry.standing() == null) {
      StartupLease lease = new StartupLease(node, registry.keys());
      tasks.start("cluster-startup", AFTER_FAILURE, round -> round.repeatAfter(renew(lease)));
    }
  }

  private Duration renew(StartupLease lease) throws IOException {
    return holdsLease() ? TICK : renewing(lease::renew);
  }

  /// Returns at once. Whatever fails, such as an address that is not up yet, is retried.
  void start() {
    tasks.start("cluster-lease", AFTER_FAILURE, round -> round.repeatAfter(beat()));
    tasks.start("cluster-members", AFTER_FAILURE, round -> round.repeatAfter(maintain()));
    tasks.start(
        "voter-health", MEASURE, _ -> health.measure(registry.roster(), recentView().hasQuorum()));
  }

  /// A host counts as alive only if the others can send it requests.
  private Duration beat() throws IOException {
    try {
      listen();
    } catch (IOException e) {
      throw new IOException("cannot listen on " + config().address() + ": " + e.getMessage(), e);
    }
    return renewing(heartbeat::beat);
  }

  private interface Renewal {
    void run() throws IOException;
  }

  private Duration renewing(Renewal renewal) throws IOException {
    try {
      renewal.run();
      return TICK;
    } catch (IOException e) {
      // The other task reports a lost quorum, and only once.
      recentView().requireQuorum();
      throw e;
    }
  }

  private void listen() throws IOException {
    SSLContext tls = trust.context();
    PeerAuthenticator peers = new PeerAuthenticator(registry::roster, registry::view);
    if (streams == null) {
      streams = new StreamListener(config().address().streams(), tls, peers, services, node.log());
    }
    if (requests == null) {
      HttpHandler handler = withAdmissions(api.apply(peers));
      requests = HttpListener.mutual(ListeningSocket.tcp(config().address().api()), tls, handler);
    }
  }

  private HttpHandler withAdmissions(HttpHandler operations) {
    return new HttpHandler() {
      @Override
      public void handle(HttpExchange exchange) throws IOException {
        if (exchange.path().equals(JoinProtocol.PATH) && !config().witness()) {
          admissions().serve(exchange);
        } else {
          operations.handle(exchange);
        }
      }

      @Override
      public byte[] problem(int status, String detail) {
        return operations.problem(status, detail);
      }
    };
  }

  private Duration maintain() throws IOException {
    if (node.etcd().supervise()) {
      node.log().report("etcd", "started etcd; its log: " + node.etcd().log());
    }
    Problem problem = view().noQuorum();
    if (problem != null) {
      if (!tasks.isStopping()) {
        node.log().reportOnce("quorum", problem.detail());
      }
      throw new ApiException(problem);
    }
    node.log().clear("etcd");
    if (node.log().clear("quorum")) {
      node.log().line("the quorum is back");
    }
    closeStreamsOfRemovedHosts();
    return voters.step() ? TICK : QUICK_TICK;
  }

  private void closeStreamsOfRemovedHosts() throws IOException {
    Roster roster = registry.roster();
    StreamListener listener = streams;
    if (listener != null) {
      listener.retain(roster);
    }
    for (TlsStream stream : Set.copyOf(dialed)) {
      if (stream.socket().isClosed() || !roster.admits(stream.identity())) {
        dialed.remove(stream);
        stream.close();
      }
    }
  }

  NodeConfig config() {
    return node.config();
  }

  MemberRegistry registry() {
    return registry;
  }

  Heartbeat heartbeat() {
    return heartbeat;
  }

  VoterControl voters() {
    return voters;
  }

  /// @throws ApiException on a witness
  Admissions admissions() {
    return new Admissions(node, registry, store(), clock);
  }

  @Override
  public UUID id() {
    return config().cluster();
  }

  @Override
  public UUID hostId() {
    return config().host();
  }

  @Override
  public ClusterView view() {
    return registry.view().withEtcdProblems(health.problems());
  }

  @Override
  public ClusterView recentView() {
    return registry.recentView().withEtcdProblems(health.problems());
  }

  @Override
  public ClusterStore store() {
    return new SealedStore(registry, new Seal(config().authority()), heartbeat::lease);
  }

  @Override
  public boolean holdsLease() {
    return heartbeat.lease() != 0;
  }

  @Override
  public void setMaintenance(UUID host, boolean maintenance) {
    if (view().requireQuorum().find(host).isEmpty()) {
      throw ClusterView.hostNotFound(host.toString());
    }
    EtcdKeys.Transaction change = registry.keys().transaction();
    String key = Roster.MAINTENANCE + host;
    withQuorum((maintenance ? change.put(key, "true") : change.delete(key))::commit);
    view();
  }

  @Override
  public Client peer(Member host, Caller caller, String requestId) {
    return new PeerDialer(trust).client(host, caller, requestId);
  }

  @Override
  public PeerStream connect(Member host, String service) throws IOException {
    TlsStream stream = new PeerDialer(trust).stream(host, service);
    dialed.add(stream);
    return stream;
  }

  @Override
  public Closeable listen(String service, PeerService handler) {
    if (services.putIfAbsent(service, handler) != null) {
      throw new IllegalStateException("two services have the name " + service);
    }
    return () -> services.remove(service, handler);
  }

  /// etcd keeps running.
  @Override
  public void close() throws IOException {
    tasks.stop();
    registry.gateway().close();
    health.close();
    tasks.stopAndWait();
    // Again, because the last round may have opened another connection.
    try (health;
        StreamListener _ = streams;
        HttpListener _ = requests) {
      for (TlsStream stream : dialed) {
        stream.close();
      }
    }
  }
}
