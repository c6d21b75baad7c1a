// SPDX-License-Identifier: Apache-2.0
package io.varve.cli.command;

import static java.nio.charset.StandardCharsets.UTF_8;

import io.varve.api.cluster.ClusterMember;
import io.varve.api.cluster.ClusterOperations;
import io.varve.api.cluster.ClusterStatus;
import io.varve.api.cluster.CreateCluster;
import io.varve.api.cluster.CreateJoinToken;
import io.varve.api.cluster.FormerMember;
import io.varve.api.cluster.JoinCluster;
import io.varve.api.cluster.JoinToken;
import io.varve.api.cluster.LeaveCluster;
import io.varve.api.cluster.MemberRole;
import io.varve.api.cluster.RebuildCluster;
import io.varve.api.cluster.RemoveMember;
import io.varve.api.cluster.ShowCluster;
import io.varve.cli.ExitCode;
import io.varve.cli.text.Table;
import io.varve.ops.Enums;
import io.varve.ops.Problems;
import io.varve.server.cluster.ClusterRequests;
import java.io.BufferedReader;
import java.io.IOException;
import java.io.InputStreamReader;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Objects;
import java.util.function.Function;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import picocli.CommandLine.Command;
import picocli.CommandLine.Option;
import picocli.CommandLine.Parameters;

/// `varve cluster`: sets up a cluster and shows its members.
@Command(
    name = "cluster",
    description = {
      "Sets up several hosts that share pools.",
      "Each host runs 'varve serve' and needs the distribution's etcd package. Varve issues the",
      "certificates and runs etcd. Storage snapshots need three members; one may be a witness.",
    },
    footerHeading = "%nExample:%n",
    footer = "  varve cluster status",
    subcommands = {
      ClusterGroup.Create.class,
      ClusterGroup.Invite.class,
      ClusterGroup.Join.class,
      ClusterGroup.Status.class,
      ClusterGroup.Leave.class,
      ClusterGroup.Remove.class,
      ClusterGroup.Rebuild.class
    })
final class ClusterGroup {
  private static final String ADDRESS = "an IP address of this host that the others can reach";
  private static final String PORT = "the first of four TCP ports (default: 7440)";

  /// The token is the last line of standard output, for scripts.
  private static void print(Session session, JoinToken token, String... before) {
    List<String> lines = new ArrayList<>(List.of(before));
    lines.add("On one other host, before " + session.time(token.expires()) + ", run:");
    lines.add("  varve cluster join TOKEN --address IP");
    lines.add(token.token());
    session.answer(token, session.script() ? List.of(token.token()) : lines);
  }

  private static void print(Session session, ClusterStatus status) {
    Table table =
        new Table(
            Table.Column.left("NAME"),
            Table.Column.left("ADDRESS"),
            Table.Column.left("ROLE"),
            Table.Column.left("VOTER"),
            Table.Column.left("STATE"),
            Table.Column.left("VERSION"));
    for (ClusterMember member : status.members()) {
      String state = !status.quorum() ? "unknown" : member.alive() ? "up" : "down";
      table.row(
          member.name(),
          member.address(),
          Enums.word(member.role()),
          member.voter() ? "yes" : "no",
          member.maintenance() ? state + ",maintenance" : state,
          member.version());
    }
    session.answer(status, table, "this host is in no cluster: varve cluster create --address IP");
    io.varve.api.Problem problem = status.problem();
    if (problem != null) {
      session.note("varve: " + problem.detail());
      session.note("  cure: " + Problems.cure(Objects.toString(problem.cure(), "")));
      session.exitWith(ExitCode.ERROR);
    } else if (status.quorum() && !session.script()) {
      long up = status.members().stream().filter(ClusterMember::alive).count();
      session.also(
          List.of("", "quorum: yes; %d of %d members up".formatted(up, status.members().size())));
      status.members().forEach(member -> session.also(problems(member)));
      if (status.members().size() == 2) {
        session.also(List.of("storage snapshots and takeovers need a third host or a witness"));
      }
    }
  }

  private static List<String> problems(ClusterMember member) {
    List<String> lines = new ArrayList<>();
    if (member.alive() && member.etcdProblem() != null) {
      lines.add("%s: its etcd is failing: %s".formatted(member.name(), member.etcdProblem()));
    }
    if (member.storageProblem() != null) {
      lines.add("%s: cannot use %s".formatted(member.name(), member.storageProblem()));
    }
    return lines;
  }

  @Command(
      name = "create",
      description = {
        "Creates a cluster, and prints a join token as the last line.",
        "This host is its first member. Its server and etcd are started and keep running.",
      },
      footerHeading = "%nExample:%n",
      footer = "  varve cluster create --address 10.0.0.1")
  static final class Create extends Action {
    @Option(names = "--address", required = true, paramLabel = "IP", description = ADDRESS)
    String address = "";

    @Option(names = "--port", paramLabel = "PORT", description = PORT)
    @Nullable Integer port;

    @Option(
        names = "--etcd",
        split = ",",
        paramLabel = "URL",
        description = "use an existing etcd at these HTTPS URLs")
    List<String> etcd = new ArrayList<>();

    @Option(names = "--etcd-ca", paramLabel = "FILE", description = "its CA certificate")
    @Nullable Path ca;

    @Option(
        names = "--etcd-cert",
        paramLabel = "FILE",
        description =
            "a client certificate for it; every member needs the three files at the same paths")
    @Nullable Path certificate;

    @Option(names = "--etcd-key", paramLabel = "FILE", description = "the certificate's key")
    @Nullable Path key;

    @Override
    void run(Session session) throws IOException {
      Function<@Nullable Path, @Nullable String> path =
          file -> file == null ? null : session.serverPath(file);
      CreateCluster request =
          new CreateCluster(
              address, port, etcd, path.apply(ca), path.apply(certificate), path.apply(key));
      if (!session.isRemote()) {
        ClusterRequests.check(request);
      }
      JoinToken token = session.callStartingServer(ClusterOperations.CREATE, request);
      print(session, token, "created cluster " + token.cluster());
    }
  }

  @Command(
      name = "token",
      description = {
        "Prints a join token as the last line.",
        "It admits one member through this host, which must be running then. Keep it secret: a"
            + " host",
        "of the cluster is an administrator of all others.",
      },
      footerHeading = "%nExamples:%n",
      footer = {"  varve cluster token", "  varve cluster token --witness --expires 10min"})
  static final class Invite extends Action {
    @Option(
        names = "--expires",
        paramLabel = "TIME",
        description = "end it after this time: 10min, 2d (default: 1h)")
    @Nullable String expires;

    @Option(names = "--witness", description = "admit only a witness")
    boolean witness;

    @Override
    void run(Session session) throws IOException {
      print(
          session,
          session.callMember(
              ClusterOperations.CREATE_TOKEN,
              new CreateJoinToken(Times.future(session, expires), witness)));
    }
  }

  @Command(
      name = "join",
      description = {
        "Makes this host a member of a cluster.",
        "Its server is started and keeps running, and so does etcd if this member votes. After",
        "'varve cluster rebuild', the other members join again with this command.",
      },
      footerHeading = "%nExamples:%n",
      footer = {
        "  varve cluster join TOKEN --address 10.0.0.2",
        "  varve cluster join - --address 10.0.0.3 --witness",
      })
  static final class Join extends Action {
    @Parameters(
        index = "0",
        paramLabel = "TOKEN",
        description = "from 'varve cluster token'; - reads the last line of standard input")
    String token = "";

    @Option(names = "--address", required = true, paramLabel = "IP", description = ADDRESS)
    String address = "";

    @Option(names = "--port", paramLabel = "PORT", description = PORT)
    @Nullable Integer port;

    @Option(names = "--witness", description = "only vote: have no pools and send no requests")
    boolean witness;

    @Override
    void run(Session session) throws IOException {
      JoinCluster request =
          new JoinCluster(token.equals("-") ? read(session) : token, address, port, witness);
      if (!session.isRemote()) {
        ClusterRequests.check(request);
      }
      print(session, session.callStartingServer(ClusterOperations.JOIN, request));
    }

    /// A terminal gives one line, because nobody closes it.
    private static String read(Session session) throws IOException {
      BufferedReader input =
          new BufferedReader(new InputStreamReader(session.terminal().in(), UTF_8));
      Stream<String> lines = input.lines().filter(line -> !line.isBlank());
      if (session.terminal().tty().in()) {
        session.note("Paste the join token:");
        lines = lines.limit(1);
      }
      return lines.reduce("", (_, last) -> last);
    }
  }

  @Command(
      name = "status",
      description = {
        "Shows the members, the quorum and the VMs.",
        "Exits with 1 if this host is a member and has no quorum.",
      },
      footerHeading = "%nExample:%n",
      footer = "  varve cluster status")
  static final class Status extends Action {
    @Override
    void run(Session session) {
      // As text, the members come first, because reading the owners waits for the pools.
      ClusterStatus status = session.call(ClusterOperations.SHOW, new ShowCluster(session.json()));
      print(session, status);
      if (status.id() != null && !session.script() && !session.json()) {
        session.also(takeoverHints(status));
        if (status.quorum()) {
          VmSet.printVms(session);
        }
        PoolSharingCommands.printOwners(session);
      }
    }

    private static List<String> takeoverHints(ClusterStatus status) {
      boolean possible = status.quorum() && status.members().size() > 2;
      return status.members().stream()
          .filter(each -> possible && !each.alive() && !each.maintenance())
          .filter(each -> each.role() == MemberRole.HOST)
          .map(each ->
              "if %s has failed with disks in use: varve host takeover %1$s --restart"
                  .formatted(each.name()))
          .toList();
    }
  }

  @Command(
      name = "leave",
      description = {
        "Takes this host out of its cluster.",
        "It hands over its vote, and deletes its credentials and its copy of the API tokens. It"
            + " must",
        "own no disks of shared pools. The server keeps running.",
      },
      footerHeading = "%nExample:%n",
      footer = "  varve cluster leave")
  static final class Leave extends Action {
    @Option(
        names = "--force",
        description = "do not tell the cluster: for a host that was removed, or has no quorum")
    boolean force;

    @Override
    void run(Session session) throws IOException {
      FormerMember left = session.callMember(ClusterOperations.LEAVE, new LeaveCluster(force));
      session.answer(left, left.name() + " has left the cluster");
    }
  }

  @Command(
      name = "remove",
      description = {
        "Removes a failed member, and revokes its certificate.",
        "Take over its disks first. Another member takes its vote. To replace it, join a new host.",
      },
      footerHeading = "%nExample:%n",
      footer = "  varve cluster remove h3")
  static final class Remove extends Action {
    @Parameters(index = "0", paramLabel = "HOST")
    String name = "";

    @Option(names = "--force", description = "also if it is running, or has disks or VMs")
    boolean force;

    @Override
    void run(Session session) throws IOException {
      FormerMember removed =
          session.callMember(ClusterOperations.REMOVE, new RemoveMember(name, force));
      session.answer(removed, removed.name() + " was removed from the cluster");
    }
  }

  @Command(
      name = "rebuild",
      description = {
        "Starts a new etcd after a majority was lost for good.",
        "Run it on one host only. It prints a join token as the last line; each other member then",
        "joins again. Disks, snapshots and owners are in the pools, and guests keep running.",
      },
      footerHeading = "%nExample:%n",
      footer = "  varve cluster rebuild")
  static final class Rebuild extends Action {
    @Option(
        names = "--address",
        paramLabel = "IP",
        description = ADDRESS + " (default: the present one)")
    @Nullable String address;

    @Option(
        names = "--port",
        paramLabel = "PORT",
        description = "the first of four TCP ports (default: the present one)")
    @Nullable Integer port;

    @Option(names = "--force", description = "also with a quorum, to replace all certificates")
    boolean force;

    @Override
    void run(Session session) throws IOException {
      if (session.confirmed(
          "Replaces the cluster's etcd and certificates. All members must join again.")) {
        RebuildCluster request = new RebuildCluster(address, port, force);
        // Without an address only a member can succeed, and no server is started in vain.
        JoinToken token =
            address == null
                ? session.callMember(ClusterOperations.REBUILD, request)
                : session.callStartingServer(ClusterOperations.REBUILD, request);
        print(session, token, "rebuilt cluster " + token.cluster());
      }
    }
  }
}
