// SPDX-License-Identifier: Apache-2.0
package io.varve.server.etcd;

import io.varve.ops.json.ApiJson;
import java.io.IOException;
import java.net.URI;
import java.util.List;
import java.util.Map;
import tools.jackson.databind.JsonNode;

/// Reads and changes the members of an etcd cluster. Thread-safe.
public final class EtcdMembers {
  private final EtcdGateway gateway;

  public EtcdMembers(EtcdGateway gateway) {
    this.gateway = gateway;
  }

  /// @param id an unsigned 64-bit number
  /// @param name empty until the member has started
  /// @param learner receives the log, but does not vote
  public record EtcdMember(String id, String name, URI peerUrl, boolean learner) {}

  public List<EtcdMember> list() throws IOException {
    return members(gateway.once("cluster/member/list", ApiJson.tree(Map.of())));
  }

  /// Returns all members. etcd refuses a second learner.
  public List<EtcdMember> addLearner(URI peerUrl) throws IOException {
    Map<String, Object> request = Map.of("peerURLs", List.of(peerUrl), "isLearner", true);
    return members(gateway.once("cluster/member/add", ApiJson.tree(request)));
  }

  /// Returns false if the learner has not caught up yet.
  public boolean promote(EtcdMember learner) throws IOException {
    try {
      gateway.once("cluster/member/promote", ApiJson.tree(Map.of("ID", learner.id())));
      return true;
    } catch (IOException e) {
      if (String.valueOf(e.getMessage()).contains("in sync with leader")) {
        return false;
      }
      throw e;
    }
  }

  public void remove(EtcdMember member) throws IOException {
    gateway.once("cluster/member/remove", ApiJson.tree(Map.of("ID", member.id())));
  }

  private static List<EtcdMember> members(JsonNode answer) {
    return answer
        .path("members")
        .valueStream()
        .map(each ->
            new EtcdMember(
                each.path("ID").asString(),
                each.path("name").asString(""),
                URI.create(each.at("/peerURLs/0").asString("")),
                each.path("isLearner").asBoolean(false)))
        .toList();
  }
}
