// SPDX-License-Identifier: Apache-2.0
package io.varve.cli.command;

import io.varve.api.pool.HostRequest;
import io.varve.api.pool.Pool;
import io.varve.api.pool.PoolOperations;
import io.varve.api.pool.QuorumProfile;
import io.varve.api.pool.SetProfile;
import io.varve.api.pool.WitnessRequest;
import java.util.ArrayList;
import java.util.List;
import picocli.CommandLine.Command;
import picocli.CommandLine.Parameters;

/// The hosts that share a pool. Two hosts have no majority when one is lost: until a third host or
/// a witness joins, the pool has no storage snapshots and no fast clones.
final class PoolMembers {
  private PoolMembers() {}

  /// One change of a pool's members.
  abstract static class Change extends Action {
    @Parameters(index = "0", paramLabel = "POOL")
    String pool = "";

    abstract Pool apply(Session session);

    @Override
    void run(Session session) {
      Pool after = apply(session);
      List<String> lines = new ArrayList<>();
      lines.add("pool %s: %s".formatted(pool, PoolText.members(after)));
      if (after.hosts().size() == 1) {
        lines.add(
            "  one host is recorded; if the pool is shared, record every host, including this one");
      }
      lines.addAll(PoolText.verbs(session, after));
      session.answer(after, lines);
    }
  }

  /// Adds a host.
  @Command(
      name = "add-host",
      description = {
        "Records a host that shares the pool. Record every host, including this one. Two hosts",
        "without a witness have no quorum for shared metadata, so storage snapshots and fast",
        "clones are refused.",
      },
      footerHeading = "%nExample:%n",
      footer = "  varve pool add-host main host-2")
  static final class AddHost extends Change {
    @Parameters(index = "1", paramLabel = "HOST")
    String host = "";

    @Override
    Pool apply(Session session) {
      return session.call(PoolOperations.ADD_HOST, new HostRequest(pool, host));
    }
  }

  /// Removes a host.
  @Command(
      name = "remove-host",
      description = "Removes a host from the pool's members.",
      footerHeading = "%nExample:%n",
      footer = "  varve pool remove-host main host-2")
  static final class RemoveHost extends Change {
    @Parameters(index = "1", paramLabel = "HOST")
    String host = "";

    @Override
    Pool apply(Session session) {
      return session.call(PoolOperations.REMOVE_HOST, new HostRequest(pool, host));
    }
  }

  /// Adds a witness.
  @Command(
      name = "add-witness",
      description = {
        "Records a witness of the pool. A witness holds no disks but counts towards a majority,",
        "so two hosts and a witness have a quorum. It does not count under the profile",
        "'strict'.",
      },
      footerHeading = "%nExample:%n",
      footer = "  varve pool add-witness main witness-1")
  static final class AddWitness extends Change {
    @Parameters(index = "1", paramLabel = "WITNESS")
    String witness = "";

    @Override
    Pool apply(Session session) {
      return session.call(PoolOperations.ADD_WITNESS, new WitnessRequest(pool, witness));
    }
  }

  /// Removes a witness.
  @Command(
      name = "remove-witness",
      description = "Removes a witness from the pool's members.",
      footerHeading = "%nExample:%n",
      footer = "  varve pool remove-witness main witness-1")
  static final class RemoveWitness extends Change {
    @Parameters(index = "1", paramLabel = "WITNESS")
    String witness = "";

    @Override
    Pool apply(Session session) {
      return session.call(PoolOperations.REMOVE_WITNESS, new WitnessRequest(pool, witness));
    }
  }

  /// Sets who counts.
  @Command(
      name = "set-profile",
      description =
          "Sets which members count towards a majority: quorum (hosts and witnesses) or strict"
              + " (hosts).",
      footerHeading = "%nExample:%n",
      footer = "  varve pool set-profile main strict")
  static final class ChangeProfile extends Change {
    @Parameters(index = "1", paramLabel = "PROFILE", description = "quorum or strict")
    QuorumProfile profile = QuorumProfile.QUORUM;

    @Override
    Pool apply(Session session) {
      return session.call(PoolOperations.SET_PROFILE, new SetProfile(pool, profile));
    }
  }
}
