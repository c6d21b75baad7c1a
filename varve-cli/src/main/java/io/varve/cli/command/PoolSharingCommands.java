// SPDX-License-Identifier: Apache-2.0
package io.varve.cli.command;

import io.varve.api.disk.Owner;
import io.varve.api.sharing.ListOwners;
import io.varve.api.sharing.OwnedDisk;
import io.varve.api.sharing.PoolHost;
import io.varve.api.sharing.PoolSharing;
import io.varve.api.sharing.SharePool;
import io.varve.api.sharing.SharingOperations;
import io.varve.api.sharing.UnsharePool;
import io.varve.cli.text.Table;
import java.util.ArrayList;
import java.util.List;
import java.util.Objects;
import picocli.CommandLine.Command;
import picocli.CommandLine.Option;
import picocli.CommandLine.Parameters;

/// `varve pool share` and `varve pool unshare`.
final class PoolSharingCommands {

  static final String TRUST_STORE =
      "accept a file system that is not known to stop a host that has lost its locks";

  private PoolSharingCommands() {}

  /// The host's name, and its state unless that is the usual one.
  static String owner(Owner owner) {
    String state =
        switch (owner.state()) {
          case OPEN -> "";
          case MOVING -> " (moving to " + owner.target() + ")";
        };
    return owner.host() + (owner.alive() ? state : " (unreachable)");
  }

  /// The disks that are in use, for `cluster status`.
  static void printOwners(Session session) {
    Table table =
        new Table(Table.Column.left("DISK"), Table.Column.left("VM"), Table.Column.left("OWNER"));
    for (OwnedDisk each : session.call(SharingOperations.OWNERS, new ListOwners())) {
      table.row(
          each.disk(), Objects.requireNonNullElse(each.owner().vm(), "-"), owner(each.owner()));
    }
    if (!table.isEmpty()) {
      session.also(List.of(""));
      session.also(session.table(table, ""));
    }
  }

  /// One line for each host.
  static List<String> hosts(List<PoolHost> hosts) {
    return hosts.stream()
        .map(each ->
            "  %s: %s"
                .formatted(
                    each.host(),
                    each.path() != null ? each.path() : "not added, because " + each.problem()))
        .toList();
  }

  @Command(
      name = "share",
      description = {
        "Shares an existing pool with the hosts of this cluster. Its VMs keep running. Each",
        "host that has the pool's directory at the same path probes the file system and adds",
        "the pool. On a host with another path, run 'varve pool create NAME DIR --shared'.",
        "",
        "Afterwards only the members of the cluster can change the pool, and the cluster's",
        "hosts and witnesses replace those that were recorded with add-host.",
      },
      footerHeading = "%nExample:%n",
      footer = "  varve pool share main")
  static final class Share extends Action {
    @Parameters(paramLabel = "POOL")
    String pool = "";

    @Option(names = "--trust-store", description = TRUST_STORE)
    boolean trustStore;

    @Override
    void run(Session session) {
      PoolSharing shared = session.call(SharingOperations.SHARE, new SharePool(pool, trustStore));
      List<String> lines = new ArrayList<>(List.of("pool %s is shared".formatted(pool)));
      lines.addAll(hosts(shared.hosts()));
      session.answer(shared, lines);
    }
  }

  @Command(
      name = "unshare",
      description = {
        "Takes a pool out of its cluster. Requests are no longer forwarded, and need no",
        "quorum. No other host may have one of its disks in use. The other hosts keep the",
        "pool in their catalogs until you run 'varve pool forget' there.",
      },
      footerHeading = "%nExample:%n",
      footer = "  varve pool unshare main")
  static final class Unshare extends Action {
    @Parameters(paramLabel = "POOL")
    String pool = "";

    @Override
    void run(Session session) {
      session.answer(
          session.call(SharingOperations.UNSHARE, new UnsharePool(pool)),
          "pool %s belongs to no cluster".formatted(pool));
    }
  }
}
