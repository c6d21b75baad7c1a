// SPDX-License-Identifier: Apache-2.0
package io.varve.cli.command;

import io.varve.api.ApiException;
import io.varve.api.backup.RepositoryLock;
import io.varve.api.backup.RepositoryVerification;
import io.varve.api.protection.Domain;
import io.varve.api.protection.HostRule;
import io.varve.api.protection.ListHostRules;
import io.varve.api.protection.ProtectionOperations;
import io.varve.api.protection.Status;
import io.varve.api.recovery.DrillSummary;
import io.varve.api.recovery.Verification;
import io.varve.api.system.Drive;
import io.varve.api.system.DriveState;
import io.varve.api.system.FindingCode;
import io.varve.api.system.NewestReplica;
import io.varve.api.system.OverviewRow;
import io.varve.api.system.PoolSummary;
import io.varve.api.system.Redundancy;
import io.varve.api.system.SystemRequest;
import io.varve.cli.ExitCode;
import io.varve.cli.text.Table;
import io.varve.cli.text.Table.Column;
import io.varve.image.words.ShellWord;
import io.varve.ops.CopyKind;
import io.varve.ops.Enums;
import java.time.Duration;
import java.time.Instant;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.TreeMap;
import java.util.function.Function;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import picocli.CommandLine.Command;

/// `varve status`.
@Command(
    name = "status",
    description = {
      "Shows whether every VM is protected, and what needs fixing.",
      "The first line is the verdict, and the problems follow, worst first. A problem begins with"
          + " '!' and makes the exit code 1: something that was set up is not happening, or data is"
          + " damaged. A VM for which nothing was set up is listed, but does not count as a"
          + " problem. The table has the ages of the newest snapshot, backup or replica, and boot"
          + " test.",
    },
    footerHeading = "%nExamples:%n",
    footer = {"  varve status", "  varve status --json"})
final class StatusAction extends Action {
  @Override
  void run(Session session) {
    Status status = session.call(ProtectionOperations.STATUS, new SystemRequest());
    List<HostRule> rules = unprotected(status).isEmpty() ? List.of() : rules(session);
    List<String> advised = without(unprotected(status), rules, HostRule::excepted);
    List<String> head =
        new ArrayList<>(
            List.of(
                status.verdict() != null
                    ? status.verdict().text()
                    : status.ok() ? "no problems found" : "problems found"));
    List<String> notes = destinations(session, status);
    status
        .attention()
        .forEach(item -> (item.urgent() ? head : notes).addAll(FindingText.lines(item)));
    notes.addAll(redundancy(status));
    notes.addAll(coverage(status, advised, without(advised, rules, HostRule::pending)));
    session.exitWith(status.ok() ? ExitCode.OK : ExitCode.ERROR);
    if (session.script()) {
      session.answer(status, vms(status).forScripts());
      if (!status.ok()) {
        head.forEach(session::note);
        notes.forEach(session::note);
      }
      return;
    }
    if (!status.ok()) {
      head.add("");
    }
    session.answer(status, head);
    if (!status.vms().isEmpty()) {
      session.also(session.table(vms(status), ""));
    } else if (status.domains().isEmpty()) {
      session.also(List.of("no VMs yet: varve vm protect DOMAIN --keep 7d"));
    }
    if (!status.pools().isEmpty()) {
      paragraph(session, session.table(pools(session, status), ""));
    }
    paragraph(session, notes);
  }

  private static void paragraph(Session session, List<String> lines) {
    if (!lines.isEmpty()) {
      session.also(List.of(""));
      session.also(lines);
    }
  }

  /// The locks and the verification of repositories, the drives and the last drill.
  private static List<String> destinations(Session session, Status status) {
    List<String> lines = new ArrayList<>();
    for (RepositoryLock lock : status.repositories()) {
      Instant until = lock.lockedUntil();
      if (until != null && lock.problem() == null) {
        lines.add(
            "repository %s: locked until %s".formatted(lock.repository(), session.time(until)));
      }
    }
    for (RepositoryVerification each : status.verifications()) {
      lines.add(
          "repository %s: %s".formatted(each.repository(), verified(session, each, status.time())));
    }
    for (Drive drive : status.drives()) {
      // One that is away has a finding instead.
      if (drive.path() != null && drive.state() == DriveState.READY) {
        lines.add(
            "drive %s: up to date and idle; it can be unmounted".formatted(drive.destination()));
      } else if (drive.path() != null && drive.state() == DriveState.BEHIND) {
        lines.add(
            "drive %s: upkeep has not finished; leave it connected".formatted(drive.destination()));
      }
    }
    DrillSummary drill = status.drill();
    if (drill != null) {
      lines.add(
          "last drill: %s, %s ago: %s"
              .formatted(
                  drill.source(),
                  age(Duration.between(drill.time(), status.time()).toSeconds()),
                  drill.outdated()
                      ? "not valid"
                      : VmRestoreDrill.verdict(drill)
                          + (drill.ok()
                                  || status.attention().stream()
                                      .anyMatch(item -> item.code() == FindingCode.DRILL_FAILED)
                              ? ""
                              : " (accepted)")));
      if (drill.outdated()) {
        lines.add("  Varve 0.3.0 could boot the wrong VM. Repeat the drill, with its options:");
        lines.add(
            "  varve vm restore %s --all --drill --pool POOL"
                .formatted(ShellWord.of(drill.source())));
      }
    }
    return lines;
  }

  private static String verified(Session session, RepositoryVerification state, Instant now) {
    Instant last = state.last();
    Instant all = state.allSince();
    String text =
        last == null
            ? "no data verified yet"
            : "last verification %s ago".formatted(age(Duration.between(last, now).toSeconds()));
    if (all != null) {
      text += "; all data was read since " + session.time(all);
    }
    if (state.period() == null) {
      return text + "; to schedule that, repeat 'varve repo add' with --verify 30d";
    }
    return all == null ? text + "; upkeep reads all of it every " + state.period() : text;
  }

  /// @param advised the unprotected VMs and domains that no rule excepts
  /// @param uncovered those of them that no rule is about to protect
  private static List<String> coverage(
      Status status, List<String> advised, List<String> uncovered) {
    List<String> lines = new ArrayList<>();
    if (!advised.isEmpty()) {
      lines.add("not protected: " + String.join(", ", advised));
    }
    if (!uncovered.isEmpty()) {
      lines.add(
          "  next: varve vm protect %s --keep 7d".formatted(ShellWord.of(uncovered.getFirst())));
      if (status.domains().stream().map(Domain::name).anyMatch(uncovered::contains)) {
        lines.add(
            "  that moves a domain's disks into a pool, unless you add --direct or --leave-disks");
      }
    } else if (!advised.isEmpty()) {
      lines.add("  the rule for all domains applies at the next upkeep: varve upkeep");
    }
    List<String> excepted =
        unprotected(status).stream().filter(name -> !advised.contains(name)).toList();
    if (!excepted.isEmpty()) {
      lines.add("excepted: " + String.join(", ", excepted));
    }
    return lines;
  }

  private static List<String> unprotected(Status status) {
    return Stream.concat(
            status.vms().stream()
                .filter(vm -> vm.protection().keep() == null)
                .map(OverviewRow::name),
            status.domains().stream().map(Domain::name))
        .toList();
  }

  /// Advice for the VMs whose copies would be lost with their disks.
  private static List<String> redundancy(Status status) {
    Map<String, List<String>> beside = new TreeMap<>();
    List<String> alone = new ArrayList<>();
    for (OverviewRow vm : status.vms()) {
      Redundancy copies = vm.redundancy();
      if (copies != null) {
        copies
            .sameStorage()
            .forEach(to -> beside.computeIfAbsent(to, _ -> new ArrayList<>()).add(vm.name()));
        if (!copies.otherStorage()
            && copies.sameStorage().isEmpty()
            && vm.newestSnapshot() != null
            && vm.protection().keep() != null) {
          alone.add(vm.name());
        }
      }
    }
    List<String> lines = new ArrayList<>();
    beside.forEach((to, vms) ->
        lines.add(
            "note: %s is on the same file system as the disks of %s, and would be lost with them"
                .formatted(to, String.join(", ", vms))));
    if (!alone.isEmpty()) {
      lines.add(
          "snapshots only, which would be lost with their disks: " + String.join(", ", alone));
      lines.add(
          "  add a copy on other storage: varve vm protect %s --to DESTINATION"
              .formatted(ShellWord.of(alone.getFirst())));
    }
    return lines;
  }

  /// A server shows its rules only to an administrator.
  private static List<HostRule> rules(Session session) {
    try {
      return session.isRemote()
          ? List.of()
          : session.call(ProtectionOperations.LIST_RULES, new ListHostRules(null));
    } catch (ApiException e) {
      session.note("warning: the rule's exceptions are unknown: " + e.problem().detail());
      return List.of();
    }
  }

  /// Omits the domains that a rule lists.
  private static List<String> without(
      List<String> names, List<HostRule> rules, Function<HostRule, List<String>> listed) {
    List<String> rest = new ArrayList<>(names);
    for (HostRule rule : rules) {
      listed
          .apply(rule)
          .forEach(name -> rest.removeAll(List.of(name, rule.libvirt() + "#" + name)));
    }
    return rest;
  }

  private static Table vms(Status status) {
    Table table =
        new Table(
            Column.left("VM"),
            Column.left("STATE"),
            Column.left("KEEPS"),
            Column.right("SNAPSHOT"),
            Column.right(copyHeading(status)),
            Column.right("BOOT TEST"));
    for (OverviewRow vm : status.vms()) {
      Verification test = vm.bootTest();
      table.row(
          vm.name(),
          Enums.word(Objects.requireNonNull(vm.status())),
          Objects.requireNonNullElse(retention(vm), "-"),
          vm.newestSnapshot() == null ? "-" : age(vm.newestSnapshot().ageSeconds()),
          vm.newestReplica() == null ? "-" : age(vm.newestReplica().ageSeconds()),
          test == null
              ? "-"
              : test.passed()
                  ? age(Duration.between(test.time(), status.time()).toSeconds())
                  : "failed");
    }
    return table.withColumn("HOST", status.vms().stream().map(OverviewRow::host).toList());
  }

  /// Names the kind of copy that the VMs have, unless they have both or none.
  private static String copyHeading(Status status) {
    List<CopyKind> kinds =
        status.vms().stream()
            .flatMap(vm ->
                Stream.concat(
                    vm.protection().to().stream(),
                    Stream.ofNullable(vm.newestReplica()).map(NewestReplica::to)))
            .map(CopyKind::at)
            .distinct()
            .toList();
    return kinds.size() == 1 ? kinds.getFirst().name() : "COPY";
  }

  private static Table pools(Session session, Status status) {
    Table table =
        new Table(
            Column.left("POOL"), Column.right("DISKS"), Column.right("USED"), Column.right("FREE"));
    for (PoolSummary pool : status.pools()) {
      Long free = pool.freeBytes();
      table.row(
          pool.name(),
          pool.disks(),
          session.size(pool.usedBytes()),
          free != null ? session.size(free) : isAway(status, pool) ? "away" : "-");
    }
    return table;
  }

  private static boolean isAway(Status status, PoolSummary pool) {
    return status.drives().stream()
        .anyMatch(drive ->
            drive.destination().equals(pool.name())
                && (drive.state() == DriveState.AWAY || drive.state() == DriveState.OVERDUE));
  }

  static String age(long seconds) {
    Duration age = Duration.ofSeconds(Math.max(0, seconds));
    if (age.toHours() < 2) {
      return age.toMinutes() + " min";
    }
    return age.toDays() < 2 ? age.toHours() + " h" : age.toDays() + " d";
  }

  /// A VM with direct backups has all its history at its destinations.
  private static @Nullable String retention(OverviewRow vm) {
    String there = vm.protection().destKeep();
    String keep = vm.protection().keep();
    if (there == null || keep == null || there.equals(keep)) {
      return keep;
    }
    return vm.snapshots() == 0 && vm.newestSnapshot() != null
        ? there
        : "%s (copies %s)".formatted(keep, there);
  }
}
