// SPDX-License-Identifier: Apache-2.0
package io.varve.server.cluster;

import io.varve.api.Problem;
import io.varve.ops.cluster.ClusterView;
import io.varve.ops.cluster.Member;
import io.varve.ops.json.ApiJson;
import io.varve.server.etcd.EtcdKeys;
import io.varve.server.tls.PeerIdentity;
import java.io.IOException;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.UUID;
import java.util.stream.Collectors;
import org.jspecify.annotations.Nullable;
import tools.jackson.core.JacksonException;

/// The members of a cluster.
///
/// @param hosts by name, with the witnesses
/// @param alive the members that hold a lease
/// @param voters in the etcd that Varve runs
record Roster(
    List<HostRecord> hosts, Map<UUID, Presence> alive, Set<UUID> maintenance, Set<UUID> voters) {

  // The prefixes of keys. An ID follows, or after REVOKED a certificate's serial number.
  static final String HOSTS = "hosts/";
  static final String ALIVE = "alive/";
  static final String MAINTENANCE = "maintenance/";
  static final String REVOKED = "revoked/";

  static final Roster EMPTY = new Roster(List.of(), Map.of(), Set.of(), Set.of());

  /// The value of a member's key `alive/ID`.
  ///
  /// @param leaving the member is handing over its vote
  record Presence(UUID bootId, boolean leaving) {}

  /// @throws IOException if a value is malformed
  static Roster of(EtcdKeys.Snapshot keys, Set<UUID> voters) throws IOException {
    try {
      List<HostRecord> hosts =
          keys.below(HOSTS).values().stream()
              .map(each -> ApiJson.read(each, HostRecord.class))
              .sorted(Comparator.comparing(HostRecord::name))
              .toList();
      Map<UUID, Presence> alive = new HashMap<>();
      keys.below(ALIVE)
          .forEach(
              (id, json) -> alive.put(UUID.fromString(id), ApiJson.read(json, Presence.class)));
      Set<UUID> maintenance =
          keys.below(MAINTENANCE).keySet().stream()
              .map(UUID::fromString)
              .collect(Collectors.toSet());
      return new Roster(hosts, alive, maintenance, voters);
    } catch (JacksonException | IllegalArgumentException e) {
      throw new IOException("etcd has a malformed member: " + e.getMessage(), e);
    }
  }

  Optional<HostRecord> find(UUID id) {
    return hosts.stream().filter(each -> each.id().equals(id)).findFirst();
  }

  /// True if this is the current certificate of a member.
  boolean admits(PeerIdentity peer) {
    return find(peer.id()).filter(each -> each.serial().equals(peer.serial())).isPresent();
  }

  boolean isAlive(HostRecord host) {
    return alive.containsKey(host.id());
  }

  boolean isLeaving(HostRecord host) {
    Presence presence = alive.get(host.id());
    return presence != null && presence.leaving();
  }

  /// Without what only a quorum can confirm.
  Roster offline() {
    return new Roster(hosts, Map.of(), maintenance, voters);
  }

  Roster withVoters(Set<UUID> ids) {
    return new Roster(hosts, alive, maintenance, ids);
  }

  ClusterView view(@Nullable Problem noQuorum) {
    List<Member> members = new ArrayList<>();
    for (HostRecord host : hosts) {
      Presence presence = noQuorum == null ? alive.get(host.id()) : null;
      members.add(
          new Member(
              host.id(),
              host.name(),
              host.address().ip(),
              host.address().port(),
              host.witness(),
              host.version(),
              presence != null,
              presence == null ? null : presence.bootId(),
              maintenance.contains(host.id())));
    }
    return new ClusterView(members, noQuorum, voters, Map.of());
  }
}
