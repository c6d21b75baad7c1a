// SPDX-License-Identifier: Apache-2.0
package io.varve.cli.command;

import io.varve.api.recovery.ListVerifications;
import io.varve.api.recovery.ScheduleVerification;
import io.varve.api.recovery.UnscheduleVerification;
import io.varve.api.recovery.Verification;
import io.varve.api.recovery.VerificationList;
import io.varve.api.recovery.VerificationOperations;
import io.varve.api.recovery.VerificationSchedule;
import io.varve.api.recovery.VerifiedVm;
import io.varve.api.recovery.VerifyVm;
import io.varve.cli.UsageException;
import io.varve.cli.text.Elapsed;
import io.varve.cli.text.Table;
import io.varve.cli.text.Table.Column;
import io.varve.engine.replica.Destination;
import java.time.Duration;
import java.time.temporal.ChronoUnit;
import java.util.ArrayList;
import java.util.List;
import org.jspecify.annotations.Nullable;
import picocli.CommandLine.Command;
import picocli.CommandLine.Option;
import picocli.CommandLine.Parameters;

/// `varve vm verify`.
@Command(
    name = "verify",
    description = {
      "Tests that a snapshot of a libvirt VM boots.",
      "Starts a temporary clone without a network, and waits until its guest agent starts or its"
          + " serial console prints --pattern. The result is stored with the snapshot, and the"
          + " exit code is 1 if the guest does not boot. The clone needs as much memory as the VM.",
      "",
      "On a backup host, give the VM's name or POOL/VM to test its replica. Host paths and host"
          + " devices in the definition are left out.",
      "",
      "A backup is repo::NAME/VM. It is restored into --pool for the test, as VM-verify-ID, and"
          + " then deleted. Only a scheduled test stores its result. For a VM with direct"
          + " backups, its name alone tests the newest one, in the pool with the most free space.",
    },
    footerHeading = "%nExamples:%n",
    footer = {
      "  varve vm verify shop@clean",
      "  varve vm verify shop --pattern 'login:' --timeout 2min",
      "  varve vm verify shop --every 1w      # upkeep tests the newest snapshot",
      "  varve vm verify --list",
    })
final class VmVerify extends Action {
  @Parameters(
      arity = "0..1",
      paramLabel = "[POOL/]VM[@SNAP]",
      description = "default: the current branch's newest snapshot")
  @Nullable String source;

  @Option(
      names = "--pattern",
      paramLabel = "REGEX",
      description = "wait for this on the serial console")
  @Nullable String pattern;

  @Option(
      names = "--timeout",
      paramLabel = "TIME",
      description = "how long to wait (default: 5min)")
  @Nullable String timeout;

  @Option(
      names = "--every",
      paramLabel = "TIME",
      description = "schedule the test instead: 1d, 1w, or never")
  @Nullable String every;

  @Option(
      names = "--libvirt",
      paramLabel = "URI",
      description = "default: that of the VM, qemu:///system, or else that of virsh")
  @Nullable String libvirt;

  @Option(
      names = "--exclude",
      paramLabel = "DEVICE",
      description = "boot without this disk; repeatable")
  List<String> exclude = new ArrayList<>();

  @Option(names = "--pool", paramLabel = "POOL", description = "where to restore a backup")
  @Nullable String scratch;

  @Option(names = "--list", description = "list results and schedules")
  boolean list;

  @Override
  void run(Session session) {
    if (list) {
      list(session);
      return;
    }
    if (source == null) {
      throw new UsageException("vm verify needs a VM", "write: varve vm verify VM@SNAPSHOT");
    }
    String[] parts = source.split("@", 2);
    String snapshot = parts.length == 2 ? parts[1] : null;
    int slash = parts[0].indexOf('/');
    String place = slash < 0 ? null : parts[0].substring(0, slash);
    String vm = parts[0].substring(slash + 1);
    String repository =
        place == null ? null : Destination.repositoryIn(place).map(Destination::name).orElse(null);
    if (repository == null && scratch != null) {
      throw new UsageException(
          "--pool is only for backups", "write: varve vm verify repo::offsite/shop --pool main");
    }
    String pool = repository == null ? place : scratch;
    if (every == null) {
      verify(
          session,
          new VerifyVm(vm, pool, snapshot, pattern, timeout, libvirt, exclude, repository));
    } else if (snapshot != null) {
      throw new UsageException("a schedule always tests the newest snapshot", "omit @" + snapshot);
    } else if (every.equals("never")) {
      session.answer(
          session.call(
              VerificationOperations.UNSCHEDULE, new UnscheduleVerification(vm, pool, repository)),
          "vm %s: boot tests are no longer scheduled".formatted(source));
    } else {
      VerificationSchedule schedule =
          session.call(
              VerificationOperations.SCHEDULE,
              new ScheduleVerification(
                  vm, pool, every, pattern, timeout, libvirt, exclude, repository));
      session.answer(
          schedule,
          "vm %s: 'varve upkeep' boots its newest %s every %s"
              .formatted(source, repository == null ? "snapshot" : "backup", schedule.every()));
    }
  }

  private static void verify(Session session, VerifyVm request) {
    session.looking("booting");
    VerifiedVm verified = session.call(VerificationOperations.VERIFY, request);
    Verification result = verified.verification();
    String time = Elapsed.human(Duration.of(result.durationMicros(), ChronoUnit.MICROS));
    List<String> lines = new ArrayList<>();
    lines.add(
        "%s@%s: %s"
            .formatted(
                result.vm(),
                result.snapshot(),
                result.passed() ? "booted in " + time : "did not boot"));
    lines.add("  " + result.detail());
    lines.addAll(VmText.changes(verified.changes()));
    session.answer(verified, lines);
  }

  private void list(Session session) {
    VerificationList all = session.call(VerificationOperations.LIST, new ListVerifications(source));
    Table table =
        new Table(
            Column.left("SNAPSHOT"),
            Column.left("TESTED"),
            Column.left("RESULT"),
            Column.left("DETAIL"));
    for (Verification each : all.verifications()) {
      table.row(
          "%s/%s@%s".formatted(each.pool(), each.vm(), each.snapshot()),
          session.time(each.time()),
          each.passed() ? "boots" : "failed",
          each.detail());
    }
    session.answer(all, table, "no snapshot has been verified");
    for (VerificationSchedule each :
        session.script() ? List.<VerificationSchedule>of() : all.schedules()) {
      String place =
          each.repository() == null
              ? each.pool()
              : Destination.repository(each.repository()).toString();
      String subject = place == null ? each.vm() : place + "/" + each.vm();
      String problem = each.problem() == null ? "" : "; ! " + each.problem();
      session.also(List.of("%s is tested every %s%s".formatted(subject, each.every(), problem)));
    }
  }

  /// Lines for `vm show`.
  static List<String> lines(Session session, List<Verification> results) {
    return results.stream()
        .map(each ->
            "  %s@%s %s, verified %s: %s"
                .formatted(
                    each.passed() ? "" : "! ",
                    each.snapshot(),
                    each.passed() ? "boots" : "does not boot",
                    session.time(each.time()),
                    each.detail()))
        .toList();
  }
}
