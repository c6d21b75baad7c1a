// SPDX-License-Identifier: Apache-2.0
package io.varve.server.cluster;

import static java.nio.charset.StandardCharsets.UTF_8;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.assertj.core.api.Assertions.contentOf;

import io.varve.api.ApiException;
import io.varve.api.Channel;
import io.varve.api.Client;
import io.varve.api.Observer;
import io.varve.api.Operation;
import io.varve.api.Permission;
import io.varve.api.Placement;
import io.varve.api.Role;
import io.varve.api.audit.AuditOperations;
import io.varve.api.cluster.ClusterMember;
import io.varve.api.cluster.ClusterOperations;
import io.varve.api.cluster.ClusterStatus;
import io.varve.api.cluster.CreateJoinToken;
import io.varve.api.cluster.JoinToken;
import io.varve.api.cluster.LeaveCluster;
import io.varve.api.cluster.MemberRole;
import io.varve.api.cluster.RebuildCluster;
import io.varve.api.cluster.RemoveMember;
import io.varve.api.cluster.ShowCluster;
import io.varve.api.metrics.Gauge;
import io.varve.api.metrics.MetricsOperations;
import io.varve.api.metrics.ReadMetrics;
import io.varve.api.pool.CreatePool;
import io.varve.api.pool.PoolOperations;
import io.varve.api.token.CreateToken;
import io.varve.api.token.ListTokens;
import io.varve.api.token.RevokeToken;
import io.varve.api.token.Token;
import io.varve.api.token.TokenOperations;
import io.varve.engine.view.Internals;
import io.varve.ops.auth.Caller;
import io.varve.ops.cluster.ClusterStore;
import io.varve.ops.cluster.ClusterStore.Lifetime;
import io.varve.ops.cluster.Member;
import io.varve.ops.cluster.PeerStream;
import io.varve.ops.json.RequestCodec;
import io.varve.ops.token.TokenStore;
import io.varve.server.cluster.ClusterBed.Node;
import io.varve.server.etcd.EtcdGateway;
import io.varve.server.etcd.EtcdKeys;
import io.varve.server.tls.Fingerprint;
import io.varve.server.tls.ServerTrust;
import io.varve.testkit.ToolRun;
import java.io.IOException;
import java.net.URI;
import java.nio.file.Path;
import java.time.Duration;
import java.time.Instant;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.UUID;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.MethodOrderer;
import org.junit.jupiter.api.Order;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.TestMethodOrder;
import org.junit.jupiter.api.io.TempDir;
import tools.jackson.databind.node.JsonNodeFactory;

/// One cluster from its creation to its end, with real etcd processes. The tests build on each
/// other, because each change of the voters takes seconds.
@TestMethodOrder(MethodOrderer.OrderAnnotation.class)
@Tag("cluster")
class ClusterIT {
  private static final Caller ANN = Caller.trusted("ann", Channel.COMMAND);

  @TempDir static Path root;
  private static ClusterBed bed;
  private static Node h1;
  private static Node h2;
  private static Node witness;
  private static String earlyToken;

  @BeforeAll
  static void start() throws IOException {
    bed = new ClusterBed(root);
    h1 = bed.add();
    h2 = bed.add();
    witness = bed.add();
  }

  @AfterAll
  static void stop() throws IOException {
    if (bed != null) {
      bed.close();
    }
  }

  static String refusal(Runnable call) {
    try {
      call.run();
    } catch (ApiException e) {
      return e.problem().code();
    }
    throw new AssertionError("the call was not refused");
  }

  private static List<String> voters(ClusterStatus status) {
    return status.members().stream().filter(ClusterMember::voter).map(ClusterMember::name).toList();
  }

  private static String apiToken(Node host, String name) {
    return host.command(TokenOperations.CREATE, new CreateToken(name, Role.VIEWER, List.of(), null))
        .token();
  }

  private static boolean accepts(Node host, String bearer) throws IOException {
    ((ServerMembership) host.server().membership()).refreshTokens();
    return new TokenStore(host.home).find(bearer) != null;
  }

  private static ClusterNode node(Node host) {
    return (ClusterNode) host.cluster();
  }

  private static Client peer(Node from, Node to, Caller caller, String id) {
    return from.cluster().peer(from.cluster().view().named(to.name), caller, id);
  }

  @Test
  @Order(1)
  void aJoinTokenWorksOnceAndOnlyForItsClusterAndTime() throws IOException {
    earlyToken = apiToken(h1, "early");
    String token = h1.create();
    assertThat(refusal(h1::create)).isEqualTo("already-member");

    JoinSecret secret = JoinSecret.parse(token);
    String otherCa =
        new JoinSecret(secret.issuer(), new Fingerprint("0".repeat(64)), secret.secret()).token();
    assertThatThrownBy(() -> h2.join(otherCa, false)).hasMessageContaining("another fingerprint");
    assertThat(refusal(() -> h2.join(token.substring(0, 60), false))).isEqualTo("usage");
    String expired = node(h1).admissions().invite(Instant.now().minusSeconds(1), false).token();
    assertThatThrownBy(() -> h2.join(expired, false)).hasMessageContaining("expired at");
    String forWitness =
        h1.call(ClusterOperations.CREATE_TOKEN, new CreateJoinToken(null, true)).token();
    assertThatThrownBy(() -> h2.join(forWitness, false)).hasMessageContaining("only a witness");
    System.setProperty("varve.version", "0.2.0");
    try {
      assertThatThrownBy(() -> h2.join(token, false))
          .hasMessageContaining("host 'h2' runs Varve 0.2.0, which is too old");
    } finally {
      System.clearProperty("varve.version");
    }
    apiToken(h2, "early");
    assertThat(refusal(() -> h2.join(token, false))).isEqualTo("token-exists");
    h2.command(TokenOperations.REVOKE, new RevokeToken("early"));

    assertThat(voters(h2.join(token, false))).containsExactly("h1");
    assertThat(h2.etcd()).isEmpty();
    assertThat(refusal(() -> witness.join(token, true))).isEqualTo("token-invalid");
    assertThat(
            h2.call(
                    AuditOperations.READ,
                    RequestCodec.decode(
                        AuditOperations.READ, Map.of(), JsonNodeFactory.instance.objectNode()))
                .toString())
        .contains("joinCluster")
        .doesNotContain(token);
  }

  @Test
  @Order(2)
  void theThirdMemberMakesThreeVoters() {
    assertThat(voters(witness.join(h2, true))).containsExactly("h1", "h2", "h3");
    ClusterStatus status = h1.command(ClusterOperations.SHOW, new ShowCluster(false));
    assertThat(status.quorum()).isTrue();
    assertThat(status.members()).allMatch(ClusterMember::alive);
    assertThat(status.members().stream().map(ClusterMember::role))
        .containsExactly(MemberRole.HOST, MemberRole.HOST, MemberRole.WITNESS);
    assertThat(h1.cluster().hostId()).isEqualTo(Internals.of(h1.varve()).owners().self().id());
  }

  @Test
  @Order(3)
  void theStoreIsTheSameOnAllHostsAndInCommands() {
    ClusterStore one = h1.cluster().store();
    ClusterStore other = new CommandMembership(h2.home).cluster().orElseThrow().store();
    assertThat(one.compareAndSet("a/1", ClusterStore.ABSENT, "é x", Lifetime.PERMANENT)).isTrue();
    assertThat(other.compareAndSet("a/1", ClusterStore.ABSENT, "y", Lifetime.PERMANENT)).isFalse();
    ClusterStore.Entry first = other.get("a/1").orElseThrow();
    assertThat(first.value()).isEqualTo("é x");
    assertThat(other.compareAndSet("a/1", first.revision(), "", Lifetime.PERMANENT)).isTrue();
    assertThat(other.compareAndDelete("a/1", first.revision())).isFalse();
    other.put("a/2", "z", Lifetime.PERMANENT);
    one.put("b", "outside", Lifetime.PERMANENT);
    assertThat(one.list("a/").stream().map(ClusterStore.Entry::value)).containsExactly("", "z");
    assertThat(other.delete("a/2")).isTrue();
    assertThat(one.delete("a/2")).isFalse();

    h1.cluster().setMaintenance(h2.cluster().hostId(), true);
    assertThat(h2.member().maintenance()).isTrue();
    h2.cluster().setMaintenance(h2.cluster().hostId(), false);
    assertThat(h2.member().maintenance()).isFalse();
  }

  @Test
  @Order(4)
  void aForwardedRequestKeepsItsCallerAndRunsOnce() {
    String id = UUID.randomUUID().toString();
    CreatePool request =
        RequestCodec.decode(
            PoolOperations.CREATE,
            Map.of(),
            JsonNodeFactory.instance
                .objectNode()
                .put("name", "p")
                .put("folder", root.resolve("p").toString()));
    Caller viewer = new Caller("bot", Role.VIEWER, Set.of(), Channel.NETWORK);
    assertThat(
            refusal(
                () -> peer(h1, h2, viewer, id).call(PoolOperations.CREATE, request, Observer.NONE)))
        .isEqualTo("forbidden");
    for (int i = 0; i < 2; i++) {
      peer(h1, h2, ANN, id).call(PoolOperations.CREATE, request, Observer.NONE);
    }
    assertThat(
            h2.call(
                    AuditOperations.READ,
                    RequestCodec.decode(
                        AuditOperations.READ, Map.of(), JsonNodeFactory.instance.objectNode()))
                .records())
        .filteredOn(each -> each.requestId().equals(id))
        .hasSize(2)
        .allMatch(each -> each.actor().equals("ann") && each.channel() == Channel.SOCKET);

    Operation<ShowCluster, ClusterStatus> newer =
        Operation.get("fly", "/fly", ShowCluster.class)
            .requires(Permission.VIEW, "")
            .runs(Placement.LOCAL)
            .returns(ClusterStatus.class);
    assertThat(
            refusal(() -> peer(h1, h2, ANN, id).call(newer, new ShowCluster(false), Observer.NONE)))
        .isEqualTo("host-outdated");
  }

  @Test
  @Order(5)
  void aStreamReachesItsServiceAndNamesBothEnds() throws IOException {
    h2.cluster()
        .listen(
            "echo",
            stream -> {
              stream.output().write(stream.peer().toString().getBytes(UTF_8));
              stream.input().transferTo(stream.output());
            });
    try (PeerStream stream = h1.cluster().connect(h2.member(), "echo")) {
      assertThat(stream.peer()).isEqualTo(h2.cluster().hostId());
      stream.output().write('!');
      assertThat(new String(stream.input().readNBytes(37), UTF_8))
          .isEqualTo(h1.cluster().hostId() + "!");
    }
    assertThatThrownBy(() -> h1.cluster().connect(h2.member(), "other"))
        .hasMessageContaining("does not offer it");
  }

  @Test
  @Order(6)
  void aWitnessSendsNoRequestsAndIssuesNothing() throws IOException {
    assertThat(
            refusal(() ->
                peer(witness, h2, ANN, "x")
                    .call(ClusterOperations.SHOW, new ShowCluster(false), Observer.NONE)))
        .isEqualTo("witness");
    assertThatThrownBy(() -> witness.cluster().connect(h2.member(), "echo"))
        .hasMessageContaining("a witness cannot");
    assertThat(refusal(witness::token)).isEqualTo("witness");

    // It has access to etcd, but not the key that seals values.
    String own = apiToken(witness, "own");
    EtcdKeys keys = node(witness).registry().keys();
    keys.transaction()
        .put("tokens/own", "00 " + new TokenStore(witness.home).entries().get("own"))
        .commit();
    assertThat(accepts(h1, own)).isFalse();
    assertThat(refusal(() -> h1.cluster().store().get("tokens/own"))).isEqualTo("store-damaged");
    keys.delete("tokens/own");
  }

  @Test
  @Order(7)
  void apiTokensWorkOnEveryHost() throws IOException {
    String bearer = apiToken(h2, "late");
    assertThat(accepts(h1, bearer)).isTrue();
    assertThat(accepts(h2, earlyToken)).isTrue();
    assertThat(h1.command(TokenOperations.LIST, new ListTokens()).stream().map(Token::name))
        .containsExactly("early", "late");
    assertThat(refusal(() -> apiToken(h1, "late"))).isEqualTo("token-exists");
    h1.command(TokenOperations.REVOKE, new RevokeToken("late"));
    assertThat(accepts(h2, bearer)).isFalse();
  }

  @Test
  @Order(8)
  void etcdOutlivesItsServer() throws IOException {
    List<ProcessHandle> before = h1.etcd();
    assertThat(before).hasSize(1);
    h1.stop();
    ClusterStatus offline = h1.command(ClusterOperations.SHOW, new ShowCluster(false));
    assertThat(offline.problem().detail()).contains("server is not running");
    assertThat(offline.members()).hasSize(3);
    h1.start();
    ClusterBed.await("h1 has a lease", () -> node(h1).heartbeat().lease() != 0);
    assertThat(h1.etcd()).isEqualTo(before);
  }

  @Test
  @Order(9)
  void aRemovalNoticesAHungEtcdAndAKilledOneIsStartedAgain() throws IOException {
    bed.awaitHealthy();
    ProcessHandle hung = witness.etcd().getFirst();
    ToolRun.of(List.of("kill", "-STOP", String.valueOf(hung.pid()))).ok();
    try {
      // If it was the leader, the election can outlast the command's timeout.
      assertThat(refusal(() -> h2.call(ClusterOperations.REMOVE, new RemoveMember("h1", true))))
          .isIn("majority-needed", "no-quorum");
    } finally {
      hung.destroyForcibly();
    }
    ClusterBed.await(
        "a new etcd", () -> witness.etcd().stream().anyMatch(each -> !each.equals(hung)));
    bed.awaitHealthy();
  }

  @Test
  @Order(10)
  void theCreatorCanBeRemovedAndIsThenRejectedAlsoByEtcd() throws IOException {
    h1.cluster().store().put("leased", "x", Lifetime.LEASE);
    assertThat(refusal(() -> h2.call(ClusterOperations.REMOVE, new RemoveMember("h1", false))))
        .isEqualTo("host-alive");
    ServerTrust certificate = node(h1).config().credentials().trust();
    List<URI> etcd = List.of(node(h2).config().address().etcdClientUrl());
    try (EtcdGateway gateway = new EtcdGateway(() -> etcd, certificate)) {
      assertThat(gateway.revision(Duration.ofSeconds(30))).isPositive();
    }
    h1.kill();
    h2.awaitSeeing(h1, false);
    assertThat(h2.cluster().store().get("leased")).isEmpty();
    assertThat(
            refusal(() ->
                peer(h2, h1, ANN, "x")
                    .call(ClusterOperations.SHOW, new ShowCluster(false), Observer.NONE)))
        .isEqualTo("host-unreachable");
    Member survivor = h2.member();

    h2.call(ClusterOperations.REMOVE, new RemoveMember("h1", false));

    ClusterBed.await(
        "one voter is left", () -> witness.etcd().isEmpty() && h2.cluster().view().hasQuorum());
    Client removed = new PeerDialer(certificate).client(survivor, ANN, "x");
    assertThat(
            refusal(
                () -> removed.call(ClusterOperations.SHOW, new ShowCluster(false), Observer.NONE)))
        .isEqualTo("host-removed");
    try (EtcdGateway gateway = new EtcdGateway(() -> etcd, certificate)) {
      assertThatThrownBy(() -> gateway.revision(Duration.ZERO)).isInstanceOf(IOException.class);
    }
    Path log = h2.home.resolve("cluster/etcd/etcd.log");
    ClusterBed.await("etcd logs the reason", () -> contentOf(log.toFile()).contains("revoked"));

    h1.start();
    h1.call(ClusterOperations.LEAVE, new LeaveCluster(true));
    assertThat(h1.etcd()).isEmpty();
    assertThat(accepts(h1, earlyToken)).isFalse();
    assertThat(voters(h1.join(h2, false))).containsExactly("h1", "h2", "h3");
  }

  @Test
  @Order(11)
  void aLostMajorityIsRebuilt() throws IOException {
    UUID id = h1.cluster().id();
    RebuildCluster rebuild = new RebuildCluster(null, null, false);
    assertThat(refusal(() -> h1.call(ClusterOperations.REBUILD, rebuild))).isEqualTo("has-quorum");
    h2.kill();
    witness.kill();
    ClusterBed.await("no quorum", () -> !h1.cluster().recentView().hasQuorum());
    assertThat(h1.cluster().recentView().noQuorum().detail()).contains("majority");
    assertThat(accepts(h1, earlyToken)).isTrue();
    assertThat(h1.call(MetricsOperations.READ, new ReadMetrics()))
        .filteredOn(each -> each.name().equals("varve_cluster_quorum"))
        .flatMap(Gauge::samples)
        .containsExactly(new Gauge.Sample(Map.of(), 0));

    JoinToken token = h1.call(ClusterOperations.REBUILD, rebuild);

    assertThat(token.cluster()).isEqualTo(id);
    assertThat(h1.cluster().view().requireQuorum().named("h2").maintenance()).isTrue();
    h1.call(ClusterOperations.REMOVE, new RemoveMember("h3", false));
    h2.start();
    assertThat(h2.join(token.token(), false).members())
        .hasSize(2)
        .allMatch(each -> each.alive() && !each.maintenance());
    assertThat(h2.command(TokenOperations.LIST, new ListTokens())).hasSize(1);
  }

  @Test
  @Order(12)
  void theOnlyVoterHandsOverItsVoteAndTheLastMemberEndsTheCluster() throws IOException {
    h1.call(ClusterOperations.LEAVE, new LeaveCluster(false));
    ClusterStatus rest = h2.call(ClusterOperations.SHOW, new ShowCluster(false));
    assertThat(rest.members()).extracting(ClusterMember::name).containsExactly("h2");
    assertThat(rest.quorum()).isTrue();

    h2.call(ClusterOperations.LEAVE, new LeaveCluster(false));
    for (Node host : List.of(h1, h2)) {
      assertThat(host.etcd()).isEmpty();
      assertThat(host.home.resolve("cluster")).doesNotExist();
      assertThat(host.call(ClusterOperations.SHOW, new ShowCluster(false)).id()).isNull();
    }
    assertThat(accepts(h2, earlyToken)).isTrue();
  }
}
