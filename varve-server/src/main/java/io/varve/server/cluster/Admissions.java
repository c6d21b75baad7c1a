// SPDX-License-Identifier: Apache-2.0
package io.varve.server.cluster;

import static io.varve.server.cluster.ClusterProblems.refused;
import static io.varve.server.cluster.ClusterProblems.withQuorum;
import static java.nio.charset.StandardCharsets.UTF_8;

import io.varve.api.ApiException;
import io.varve.api.Channel;
import io.varve.api.Problem;
import io.varve.api.audit.AuditRecord;
import io.varve.api.cluster.JoinToken;
import io.varve.ops.PeerVersions;
import io.varve.ops.Problems;
import io.varve.ops.Sha256;
import io.varve.ops.audit.AuditLog;
import io.varve.ops.cluster.ClusterStore;
import io.varve.ops.json.ApiJson;
import io.varve.ops.token.ClusterTokens;
import io.varve.server.cluster.JoinProtocol.Application;
import io.varve.server.cluster.JoinProtocol.Welcome;
import io.varve.server.etcd.EtcdKeys;
import io.varve.server.http.HttpExchange;
import io.varve.server.tls.CertificateAuthority;
import java.io.IOException;
import java.time.Duration;
import java.time.Instant;
import java.time.InstantSource;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;
import java.util.UUID;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import tools.jackson.core.JacksonException;
import tools.jackson.databind.JsonNode;

/// Issues join tokens, and admits the hosts that present one. Every host can do both. Thread-safe.
final class Admissions {
  static final Duration DEFAULT_LIFETIME = Duration.ofHours(1);

  /// Followed by the digest of a token's secret.
  private static final String JOIN = "join/";

  private static final int ATTEMPTS = 10;

  private record Invitation(Instant expires, boolean witnessOnly) {}

  private final NodeContext node;
  private final MemberRegistry registry;
  private final ClusterStore store;
  private final InstantSource clock;

  Admissions(NodeContext node, MemberRegistry registry, ClusterStore store, InstantSource clock) {
    this.node = node;
    this.registry = registry;
    this.store = store;
    this.clock = clock;
  }

  JoinToken invite(Instant expires, boolean witnessOnly) throws IOException {
    registry.view().requireQuorum();
    for (ClusterStore.Entry earlier : store.list(JOIN)) {
      if (hasExpired(ApiJson.read(earlier.value(), Invitation.class))) {
        store.delete(earlier.key());
      }
    }
    NodeConfig config = node.config();
    JoinSecret secret =
        JoinSecret.generate(config.address(), config.credentials().authorityFingerprint());
    store.put(
        JOIN + Sha256.hex(secret.secret()),
        ApiJson.compact(new Invitation(expires, witnessOnly)),
        ClusterStore.Lifetime.PERMANENT);
    return new JoinToken(config.cluster(), expires, secret.token());
  }

  private boolean hasExpired(Invitation invitation) {
    return !clock.instant().isBefore(invitation.expires());
  }

  void serve(HttpExchange exchange) throws IOException {
    Object answer;
    int status = 200;
    try {
      answer = admit(parse(exchange.body()));
    } catch (ApiException | IllegalArgumentException e) {
      Problem problem = Problems.of(e);
      node.log().report("join", "refused " + exchange.remoteAddress() + ": " + problem.code());
      answer = problem;
      status = problem.status();
    }
    exchange.send(status, "application/json", ApiJson.compact(answer).getBytes(UTF_8));
  }

  private static Application parse(byte[] body) {
    try {
      JsonNode json = ApiJson.mapper().readTree(body);
      if (json.path("format").asInt(0) == NodeConfig.FORMAT
          && Stream.of("secret", "host", "name", "address", "version", "tokens")
              .allMatch(json::hasNonNull)) {
        return ApiJson.mapper().treeToValue(json, Application.class);
      }
    } catch (JacksonException _) {
      // Reported below.
    }
    throw refused(
        "host-outdated",
        "the cluster does not understand this request to join",
        "Install the same version of Varve on both hosts.");
  }

  private Welcome admit(Application host) throws IOException {
    NodeConfig config = node.config();
    CertificateAuthority authority = config.authority();
    for (int attempt = 0; attempt < ATTEMPTS; attempt++) {
      ClusterStore.Entry invitation = invitation(host);
      PeerVersions.require("host '" + host.name() + "'", host.version());
      EtcdKeys.Snapshot keys =
          withQuorum(() -> registry.keys().list(Roster.HOSTS, Roster.ALIVE, ClusterTokens.PREFIX));
      Roster roster = Roster.of(keys, registry.roster().voters());
      requireDistinct(host, roster);
      EtcdKeys.Transaction change =
          registry
              .keys()
              .transaction()
              .ifRevision(invitation.key(), invitation.revision())
              .ifUnchanged(Roster.HOSTS, keys.revision())
              .ifUnchanged(ClusterTokens.PREFIX, keys.revision())
              .delete(invitation.key());
      Map<String, String> tokens = newTokens(host, keys, new Seal(authority));
      String publicKey = host.publicKey();
      if (publicKey == null) {
        return welcome(null, null);
      }
      CertificateAuthority.Issued issued =
          authority.issue(host.host(), host.witness(), host.address().ip(), publicKey);
      HostRecord record =
          new HostRecord(
              host.host(),
              host.name(),
              host.address(),
              host.witness(),
              host.version(),
              issued.serial());
      change.put(Roster.HOSTS + host.host(), ApiJson.compact(record));
      change.delete(Roster.MAINTENANCE + host.host());
      roster
          .find(host.host())
          .ifPresent(old -> change.put(Roster.REVOKED + old.serial(), old.name()));
      tokens.forEach(change::put);
      if (withQuorum(change::commit)) {
        audit(record);
        registry.view();
        return welcome(host.witness() ? null : authority.key(), issued.certificate());
      }
    }
    throw refused("busy", "other hosts are joining at the same time", "Run the command again.");
  }

  private Welcome welcome(@Nullable String authorityKey, @Nullable String certificate) {
    NodeConfig config = node.config();
    return new Welcome(
        config.cluster(),
        config.externalEtcd(),
        registry.roster().offline(),
        config.credentials().authority(),
        authorityKey,
        certificate);
  }

  private ClusterStore.Entry invitation(Application host) {
    String cure = "Get a new one on a host of the cluster: varve cluster token";
    ClusterStore.Entry entry =
        store
            .get(JOIN + Sha256.hex(host.secret()))
            .orElseThrow(
                () -> refused("token-invalid", "the join token is used or has expired", cure));
    Invitation invitation = ApiJson.read(entry.value(), Invitation.class);
    if (hasExpired(invitation)) {
      throw refused("token-invalid", "the join token expired at " + invitation.expires(), cure);
    }
    if (invitation.witnessOnly() && !host.witness()) {
      throw refused("token-invalid", "the join token admits only a witness", "Add `witness`.");
    }
    return entry;
  }

  /// A member that is down may join again, for example after it has lost its home.
  private static void requireDistinct(Application host, Roster roster) {
    NodeAddress.parse(host.address().ip(), host.address().port());
    for (HostRecord other : roster.hosts()) {
      boolean same = other.id().equals(host.host());
      boolean name = other.name().equals(host.name());
      if (same ? roster.isAlive(other) : name || other.address().equals(host.address())) {
        throw refused(
            "host-exists",
            "the cluster already has the member '%s' at %s"
                .formatted(other.name(), other.address()),
            "Give this host another %s. To replace that member: varve cluster remove %s"
                .formatted(name ? "host name" : "address", other.name()));
      }
    }
  }

  /// The sealed values of the tokens that the cluster does not have yet, by key.
  private static Map<String, String> newTokens(
      Application host, EtcdKeys.Snapshot keys, Seal seal) {
    Map<String, String> existing = keys.below(ClusterTokens.PREFIX);
    Map<String, String> added = new TreeMap<>();
    if (host.witness()) {
      return added;
    }
    host.tokens()
        .forEach((name, json) -> {
          String key = ClusterTokens.PREFIX + name;
          String sealed = seal.seal(key, json);
          if (!existing.containsKey(name)) {
            added.put(key, sealed);
          } else if (!sealed.equals(existing.get(name))) {
            throw refused(
                "token-exists",
                "this host and the cluster both have an API token named '" + name + "'",
                "Revoke this host's first: varve token revoke " + name);
          }
        });
    return added;
  }

  private void audit(HostRecord host) {
    node.log().line("admitted '" + host.name() + "' at " + host.address());
    try {
      new AuditLog(node.home())
          .append(
              new AuditRecord(
                  0,
                  clock.instant(),
                  UUID.randomUUID().toString(),
                  host.name(),
                  Channel.NETWORK,
                  "admitMember",
                  host.name(),
                  List.of(),
                  AuditRecord.Outcome.of(null),
                  ApiJson.tree(host),
                  null,
                  List.of()));
    } catch (IOException e) {
      node.log().warning("the audit log cannot be written: " + Problems.of(e).detail());
    }
  }
}
