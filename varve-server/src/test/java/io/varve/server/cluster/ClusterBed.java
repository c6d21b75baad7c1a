// SPDX-License-Identifier: Apache-2.0
package io.varve.server.cluster;

import static org.assertj.core.api.Assertions.assertThat;

import io.varve.api.ApiException;
import io.varve.api.Channel;
import io.varve.api.Observer;
import io.varve.api.Operation;
import io.varve.api.Response;
import io.varve.api.cluster.ClusterOperations;
import io.varve.api.cluster.ClusterStatus;
import io.varve.api.cluster.CreateCluster;
import io.varve.api.cluster.CreateJoinToken;
import io.varve.api.cluster.JoinCluster;
import io.varve.catalog.SqliteCatalog;
import io.varve.engine.EngineConfig;
import io.varve.engine.Varve;
import io.varve.ops.auth.Caller;
import io.varve.ops.cluster.Cluster;
import io.varve.ops.cluster.ClusterView;
import io.varve.ops.cluster.Member;
import io.varve.ops.cluster.Membership;
import io.varve.ops.dispatch.Dispatcher;
import io.varve.ops.io.Folders;
import io.varve.server.DiskServer;
import io.varve.server.ServeOptions;
import io.varve.server.client.ServeLink;
import io.varve.server.etcd.EtcdLauncher;
import io.varve.server.http.ListeningSocket;
import io.varve.server.remote.ApiClient;
import io.varve.testkit.Await;
import io.varve.testkit.Tiers;
import java.io.Closeable;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.net.BindException;
import java.net.InetSocketAddress;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.time.InstantSource;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Random;
import java.util.function.BooleanSupplier;
import org.junit.jupiter.api.Assumptions;

/// Hosts `h1`, `h2`, ... on the loopback address, each with its own home, a server in this process
/// and a real etcd. Closing it stops everything.
public final class ClusterBed implements AutoCloseable {
  private static final String IP = "127.0.0.1";
  private static final Duration TIMEOUT = Duration.ofSeconds(90);

  private final Path root;
  private final List<Node> nodes = new ArrayList<>();

  /// Starts no host yet.
  public ClusterBed(Path root) {
    Tiers.require("cluster");
    if (!"true".equals(System.getenv("CI"))) {
      Assumptions.assumeTrue(EtcdLauncher.program() != null, "a cluster needs etcd");
    }
    this.root = root;
  }

  /// A cluster of this many hosts.
  public static ClusterBed of(Path root, int hosts) throws IOException {
    ClusterBed bed = new ClusterBed(root);
    try {
      bed.add().create();
      while (bed.nodes.size() < hosts) {
        bed.add().join(bed.host(1), false);
      }
      return bed;
    } catch (IOException | RuntimeException e) {
      bed.close();
      throw e;
    }
  }

  /// Starts the server of a new host, which is in no cluster.
  public Node add() throws IOException {
    return add(System.getenv());
  }

  /// The same, with other environment variables for its server.
  public Node add(Map<String, String> environment) throws IOException {
    Node node = new Node("h" + (nodes.size() + 1), environment);
    nodes.add(node);
    node.start();
    return node;
  }

  /// @param number from 1
  public Node host(int number) {
    return nodes.get(number - 1);
  }

  /// Waits until each host has its lease, and sees all members alive and all voters healthy.
  public void awaitHealthy() {
    await(
        "a healthy cluster",
        () ->
            nodes.stream()
                .map(Node::cluster)
                .allMatch(cluster -> cluster.holdsLease() && isHealthy(cluster.view())));
  }

  private static boolean isHealthy(ClusterView view) {
    return view.hasQuorum()
        && view.etcdProblems().isEmpty()
        && view.members().stream().allMatch(Member::alive);
  }

  public static void await(String what, BooleanSupplier condition) {
    Await.until(what, TIMEOUT, condition::getAsBoolean);
  }

  /// The first of four free ports. They are below the range that the kernel assigns, and a lock
  /// keeps other beds away while a host is stopped.
  private static int reservePorts(List<Closeable> locks) throws IOException {
    for (int port = 20_000 + 4 * new Random().nextInt(2000); ; port += 4) {
      try {
        ListeningSocket guard = ListeningSocket.tcp(new InetSocketAddress("127.0.0.2", port));
        locks.add(guard);
        new NodeAddress(IP, port).requireFree();
        return port;
      } catch (BindException | ApiException _) {
        assertThat(port).isLessThan(32_000);
      }
    }
  }

  public final class Node {
    public final String name;
    public final Path home;
    public final Path sockets;
    final int port;
    private final Map<String, String> environment;
    private final List<Closeable> reservations = new ArrayList<>();
    private Varve engine;
    private DiskServer server;

    private Node(String name, Map<String, String> environment) throws IOException {
      this.environment = environment;
      this.name = name;
      this.home = Files.createDirectories(root.resolve(name));
      // The path of a Unix socket must be short.
      this.sockets = Files.createTempDirectory("serve");
      this.port = reservePorts(reservations);
      Files.writeString(home.resolve("host-name"), name);
    }

    /// Starts the server, which starts etcd. It does not wait for a quorum.
    public void start() throws IOException {
      engine = Varve.open(EngineConfig.of(home, SqliteCatalog.ofHome(home)));
      server =
          DiskServer.start(
              engine,
              new ServeOptions(
                  sockets,
                  home,
                  null,
                  line -> System.err.println(name + ": " + line),
                  List.of(),
                  InstantSource.system(),
                  null,
                  environment));
    }

    /// Stops the server. etcd keeps running, and the lease expires after five seconds.
    public void stop() throws IOException {
      if (server != null) {
        server.close();
        engine.close();
        server = null;
      }
    }

    /// Stops the server and etcd.
    public void kill() throws IOException {
      stop();
      etcd().forEach(ProcessHandle::destroyForcibly);
      await(name + "'s etcd exits", () -> etcd().isEmpty());
    }

    /// The etcd processes of this host.
    public List<ProcessHandle> etcd() {
      try {
        List<String> arguments = List.of("--data-dir=" + home.toRealPath() + "/cluster/etcd/data");
        return ProcessHandle.allProcesses()
            .filter(each -> each.info().arguments().map(List::of).equals(Optional.of(arguments)))
            .toList();
      } catch (IOException e) {
        throw new UncheckedIOException(e);
      }
    }

    /// The server's engine.
    public Varve varve() {
      return engine;
    }

    public DiskServer server() {
      return server;
    }

    /// The cluster as the server sees it.
    public Cluster cluster() {
      return server.membership().cluster().orElseThrow();
    }

    /// This host, as a member.
    public Member member() {
      return cluster().view().named(name);
    }

    /// Runs an operation through the server's socket.
    public <Q extends Record, R> R call(Operation<Q, R> operation, Q request) {
      return respond(operation, request).result();
    }

    /// Like [#call], with the warnings.
    public <Q extends Record, R> Response<R> respond(Operation<Q, R> operation, Q request) {
      return ApiClient.local(sockets.resolve(ServeLink.SOCKET))
          .call(operation, request, Observer.NONE);
    }

    /// Runs an operation as the command line does: in a dispatcher and an engine of its own.
    public <Q extends Record, R> R command(Operation<Q, R> operation, Q request) {
      try (Varve own = Varve.open(EngineConfig.of(home, SqliteCatalog.ofHome(home)))) {
        Membership membership = new CommandMembership(home);
        return new Dispatcher(
                new Dispatcher.Environment(
                    () -> own, home, InstantSource.system(), System.getenv(), membership))
            .client(Caller.trusted("ann", Channel.COMMAND))
            .call(operation, request, Observer.NONE)
            .result();
      }
    }

    public String create() {
      return call(
              ClusterOperations.CREATE, new CreateCluster(IP, port, List.of(), null, null, null))
          .token();
    }

    public String token() {
      return call(ClusterOperations.CREATE_TOKEN, new CreateJoinToken(null, false)).token();
    }

    public ClusterStatus join(Node through, boolean witness) {
      return join(through.token(), witness);
    }

    public ClusterStatus join(String token, boolean witness) {
      return call(ClusterOperations.JOIN, new JoinCluster(token, IP, port, witness));
    }

    /// Waits until this host has a quorum, and sees the other as alive or not.
    public void awaitSeeing(Node other, boolean alive) {
      await(
          "%s sees %s as %s".formatted(name, other.name, alive ? "alive" : "dead"),
          () -> {
            ClusterView view = cluster().view();
            return view.hasQuorum() && view.named(other.name).alive() == alive;
          });
    }
  }

  @Override
  public void close() throws IOException {
    try {
      for (Node node : nodes) {
        node.stop();
      }
    } finally {
      for (Node node : nodes) {
        node.etcd().forEach(ProcessHandle::destroyForcibly);
      }
    }
    for (Node node : nodes) {
      node.kill();
      for (Closeable reservation : node.reservations) {
        reservation.close();
      }
      Folders.delete(node.sockets);
    }
  }
}
