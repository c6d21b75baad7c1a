// SPDX-License-Identifier: Apache-2.0
package io.varve.server.migration;

import io.varve.engine.shared.Host;
import io.varve.ops.cluster.ClusterView;
import io.varve.ops.cluster.Member;
import org.jspecify.annotations.Nullable;

/// Decides which members can receive a VM.
final class Targets {
  private Targets() {}

  /// Why a member cannot, to follow its name; null if it can.
  static @Nullable String objection(Member member, Host source) {
    if (member.id().equals(source.id())) {
      return "is the source";
    }
    if (member.witness()) {
      return "is a witness";
    }
    if (!member.alive()) {
      return "is down";
    }
    return member.maintenance() ? "is in maintenance" : null;
  }

  static Host require(ClusterView view, String name, Host source) {
    Member member = view.named(name);
    String objection = objection(member, source);
    if (objection != null) {
      throw Peers.refusal(
          "no-target",
          "cannot migrate to host '%s', which %s".formatted(name, objection),
          member.maintenance() && !member.id().equals(source.id())
              ? "End its maintenance: varve host maintenance " + name + " --end"
              : "Choose another host: varve cluster status");
    }
    return Peers.host(member);
  }
}
