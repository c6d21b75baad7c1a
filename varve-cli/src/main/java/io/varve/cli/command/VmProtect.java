// SPDX-License-Identifier: Apache-2.0
package io.varve.cli.command;

import io.varve.api.protection.GroupProtection;
import io.varve.api.protection.HostProtection;
import io.varve.api.protection.ListHostRules;
import io.varve.api.protection.ProtectHost;
import io.varve.api.protection.ProtectVm;
import io.varve.api.protection.ProtectVmGroup;
import io.varve.api.protection.ProtectionOperations;
import io.varve.api.protection.ProtectionPart;
import io.varve.api.protection.ProtectionReport;
import io.varve.api.protection.ProtectionStep;
import io.varve.api.protection.ShowPolicy;
import io.varve.api.protection.UnprotectHost;
import io.varve.api.protection.UnprotectVm;
import io.varve.cli.ExitCode;
import io.varve.cli.Terminal;
import io.varve.cli.UsageException;
import io.varve.cli.text.ClosedOutputException;
import io.varve.engine.model.Keep;
import io.varve.ops.CopyKind;
import io.varve.ops.Enums;
import java.io.IOException;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import org.jspecify.annotations.Nullable;
import picocli.CommandLine.Command;
import picocli.CommandLine.Option;
import picocli.CommandLine.Parameters;

/// `varve vm protect`.
@Command(
    name = "protect",
    description = {
      "Sets up snapshots, backups, replicas and boot tests.",
      "It shows its plan, takes the first one, and schedules the next. The VM keeps running.",
    },
    footer = {
      "  varve vm protect --all --direct --keep 7d --at 02:00 --quiesce --to repo::usb",
      "  varve vm protect shop --keep 7d",
      "  varve vm protect shop --show",
      "  varve vm protect shop --keep 24h,7d --to varve@nas:vault --test-boot 1w",
      "  varve vm protect shop --keep 24h --to varve@nas:vault --dest-keep 24h,30d",
      "  varve vm protect shop --keep 7d --to repo::usb-a --to repo::usb-b --away 14d",
      "  varve vm protect shop --keep 7d --leave-disks --at 02:00",
      "  varve vm protect app,db --keep 24h,7d --quiesce",
      "  varve vm protect --all --except 'test-*' --keep 7d",
      "  varve vm protect shop --keep 24h --unset at",
      "  varve vm protect shop --off",
    })
@OptionGroup(
    title = "Common options",
    options = {"--all", "--direct", "--keep", "--at", "--to"})
@OptionGroup(
    title = "Show, change or end it",
    options = {"--show", "--dry-run", "--unset", "--off"},
    text =
        "Repeat the command to change a setting, or to retry a step that failed. Settings"
            + " that are left out stay as they are. 'varve status' shows whether the protection"
            + " works.")
@OptionGroup(
    title = "Consistency",
    options = {"--quiesce"},
    text = "With --direct, a guest without an agent gets crash-consistent backups instead.")
@OptionGroup(
    title = "Several VMs at one instant",
    text =
        "A list such as app,db gives these VMs the same settings, and takes their scheduled"
            + " snapshots together. A VM stays in that group until --off, or until it is in another"
            + " list.")
@OptionGroup(
    title = "Retention and destinations",
    options = {"--dest-keep", "--away"},
    text =
        "A retention counts snapshots, and is not a period: 1y keeps one, and 12mo one for each of"
            + " twelve months. A change that deletes history, or drops a destination, asks first; a"
            + " script needs --yes. If libvirt cannot start the VM with as many snapshots as --keep"
            + " needs, the VM keeps the newest that fit, and its destinations keep the others.")
@OptionGroup(
    title = "Which VMs and disks",
    options = {"--except", "--exclude", "--forget-disk", "--libvirt"},
    text =
        "--all stores a rule, which upkeep also applies to new domains. It moves no disk. A VM"
            + " inherits the rule's settings. Its own --keep, --to and --dest-keep add to those;"
            + " any other setting replaces the rule's.")
@OptionGroup(
    title = "Where the disks are stored",
    options = {"--pool", "--leave-disks", "--bitmaps", "--plain-mirror", "--take-in"},
    text =
        "By default, the disks of a named VM move into a pool, which gets a scrub (a checksum"
            + " verification). With --direct, each backup reads only the changes, and the host"
            + " needs no space for a copy. With --leave-disks, each snapshot reads the disks, and"
            + " stores their changes in mirrors in the pool. A change from mirrors to --direct asks"
            + " before it frees them.")
@OptionGroup(
    title = "Boot tests",
    options = {"--test-boot", "--pattern"})
final class VmProtect extends Action {
  @Parameters(
      paramLabel = "VM[,VM...]",
      arity = "0..1",
      description =
          "a registered VM, or a libvirt domain as NAME or URI#NAME; or a list, as app,db")
  String vm = "";

  @Option(
      names = "--keep",
      paramLabel = "RULE",
      description =
          "the backups or snapshots to take and keep: 7d is 7 daily; 24h,7d,4w adds hourly and"
              + " weekly ones")
  @Nullable String keep;

  @Option(
      names = "--to",
      paramLabel = "DEST",
      description =
          "repo::NAME to back up, POOL or HOST:POOL to replicate, or none; repeatable; replaces the"
              + " current destinations")
  List<String> to = new ArrayList<>();

  @Option(
      names = "--dest-keep",
      paramLabel = "RULE",
      description =
          "the retention of backups and replicas, such as 7d,4w,6mo; or all, to keep everything; or"
              + " unset, to keep at least what --keep does")
  @Nullable String destKeep;

  @Option(
      names = "--away",
      paramLabel = "[DEST=]TIME",
      description =
          "how long the destinations, or this one, may be disconnected before status fails, such"
              + " as 14d; repeatable; or none")
  List<String> away = new ArrayList<>();

  @Option(
      names = "--test-boot",
      paramLabel = "INTERVAL",
      description = "boot the newest snapshot now and at this interval, such as 1w; or never")
  @Nullable String testBoot;

  @Option(
      names = "--pattern",
      paramLabel = "REGEX",
      description = "what a boot test waits for on the serial console, instead of the guest agent")
  @Nullable String pattern;

  @Option(
      names = "--pool",
      paramLabel = "POOL",
      description =
          "the pool for disks that are not in one yet; required if there are several, or the only"
              + " one is used for backups")
  @Nullable String pool;

  @Option(
      names = "--exclude",
      paramLabel = "DEVICE",
      description =
          "leave out the disk that is on this device now, such as vdb; may be repeated; none ends"
              + " the earlier exclusions")
  List<String> exclude = new ArrayList<>();

  @Option(
      names = "--take-in",
      paramLabel = "auto|manual",
      description =
          "whether snapshots from virt-manager, Cockpit and virsh are imported automatically")
  @Nullable String takeIn;

  @Option(
      names = "--at",
      paramLabel = "HH:MM",
      description = "local time of daily or rarer snapshots (default: 00:00)")
  @Nullable String at;

  @Option(
      names = "--quiesce",
      negatable = true,
      description = "freeze the file systems through the guest agent for each snapshot")
  @Nullable Boolean quiesce;

  @Option(
      names = "--direct",
      negatable = true,
      description =
          "leave its disks where they are, and back them up to the repositories without a local"
              + " copy")
  @Nullable Boolean direct;

  @Option(
      names = "--leave-disks",
      description = "leave its disks where they are, and mirror them in the pool")
  boolean leaveDisks;

  @Option(
      names = "--bitmaps",
      negatable = true,
      description =
          "read only the changes of disks in place (default with --direct); libvirt then marks a"
              + " running domain as tainted")
  @Nullable Boolean bitmaps;

  @Option(names = "--plain-mirror", description = "accept unencrypted mirrors of encrypted disks")
  boolean plainMirror;

  @Option(names = "--all", description = "every libvirt domain, now and in future")
  boolean all;

  @Option(
      names = "--except",
      paramLabel = "PATTERN",
      description = "with --all: leave out these domains; may be repeated; or none")
  List<String> except = new ArrayList<>();

  @Option(
      names = "--libvirt",
      paramLabel = "URI",
      description = "with --all: the connection (default: qemu:///system, or else that of virsh)")
  @Nullable String libvirt;

  @Option(
      names = "--unset",
      paramLabel = "SETTING",
      description =
          "remove a setting, such as at or dest-keep, so that the rule or the default applies; may"
              + " be repeated; all returns a VM to the rule")
  List<String> unset = new ArrayList<>();

  @Option(
      names = "--forget-disk",
      paramLabel = "DISK",
      description = "accept that this disk, such as main/shop-vdb, has left the VM")
  List<String> forgetDisk = new ArrayList<>();

  @Option(
      names = "--show",
      description = "print each setting and its origin; with --all, the rule and its domains")
  boolean show;

  @Option(names = "--off", description = "end the protection; snapshots, replicas and backups stay")
  boolean off;

  @Option(
      names = {"-n", "--dry-run"},
      description = "show the plan, and change nothing")
  boolean dryRun;

  /// True once the user has confirmed the plan of a change to direct backups.
  private @Nullable Boolean freesMirrors;

  /// The printed steps of each VM's plan, which its result does not repeat.
  private final Map<String, List<String>> announced = new HashMap<>();

  @Override
  void run(Session session) throws IOException {
    if (all != vm.isEmpty()) {
      throw new UsageException("name one VM, or use --all", "see: varve vm protect --help");
    }
    if (all
        ? (takeIn != null || !exclude.isEmpty() || !forgetDisk.isEmpty())
        : (libvirt != null || !except.isEmpty())) {
      throw new UsageException(
          "--except and --libvirt need --all, and --exclude, --forget-disk and --take-in need one"
              + " VM",
          "see: varve vm protect --help");
    }
    boolean hasSettings = !except.isEmpty() || !request(false).equals(ProtectVm.of(vm).build());
    if (off && hasSettings) {
      throw new UsageException(
          "--off ends all protection, and takes no settings", "to end one part, use --unset");
    }
    VmListArgument list = VmListArgument.of(session, vm, true);
    if (list.isList()) {
      runForGroup(session, list);
      return;
    }
    vm = list.single();
    if (show) {
      if (off || hasSettings) {
        throw new UsageException("--show changes nothing, and takes no settings", "omit --show");
      }
      if (all) {
        PolicyText.rules(
            session, session.call(ProtectionOperations.LIST_RULES, new ListHostRules(libvirt)));
      } else {
        String name = vm.contains("://") ? DomainNames.lookUp(session, vm) : vm;
        PolicyText.policy(
            session, session.call(ProtectionOperations.SHOW_POLICY, new ShowPolicy(name)));
      }
      return;
    }
    if (all) {
      runForAll(session);
      return;
    }

    if (!dryRun && !off && (!session.json() || needsConsent(session))) {
      ProtectionReport plan = call(session, true);
      if (!session.json()) {
        announce(session, plan);
      }
      if (needsConsent(session) && !confirmed(session, List.of(plan))) {
        return;
      }
    }
    confirmPlan(session);
    ProtectionReport report = call(session, dryRun);
    List<String> lines = describe(report, off);
    session.answer(report, lines);
    if (!report.ok()) {
      session.exitWith(ExitCode.ERROR);
    }
  }

  private void runForGroup(Session session, VmListArgument list) throws IOException {
    list.refuse(show, "--show");
    list.refuse(leaveDisks, "--leave-disks");
    list.refuse(direct != null, "--direct");
    list.refuse(bitmaps != null, "--bitmaps");
    list.refuse(plainMirror, "--plain-mirror");
    list.refuse(!exclude.isEmpty(), "--exclude");
    list.refuse(!forgetDisk.isEmpty(), "--forget-disk");
    if (!dryRun && (off || !session.json() || needsConsent(session))) {
      List<ProtectionReport> plans = callForGroup(session, list, true).vms();
      if (!off && !session.json()) {
        plans.forEach(plan -> announce(session, plan));
      }
      if (needsConsent(session) && !confirmed(session, plans)) {
        return;
      }
    }
    GroupProtection group = callForGroup(session, list, dryRun);
    List<String> lines = new ArrayList<>();
    group.vms().forEach(each -> lines.addAll(describe(each, off)));
    session.answer(group, lines);
    if (!group.ok()) {
      session.exitWith(ExitCode.ERROR);
    }
  }

  private GroupProtection callForGroup(Session session, VmListArgument list, boolean planOnly) {
    if (off) {
      List<ProtectionReport> ended =
          list.vms().stream()
              .map(each ->
                  session.call(ProtectionOperations.UNPROTECT, new UnprotectVm(each, planOnly)))
              .toList();
      return new GroupProtection(ended.stream().allMatch(ProtectionReport::ok), ended);
    }
    return session.call(
        ProtectionOperations.PROTECT_GROUP,
        ProtectVmGroup.of(list.vms())
            .keep(keep)
            .to(to)
            .destKeep(destKeep)
            .testBoot(testBoot)
            .pattern(pattern)
            .pool(pool)
            .takeIn(takeIn)
            .at(at)
            .quiesce(quiesce)
            .unset(unset)
            .dryRun(planOnly)
            .away(away)
            .build());
  }

  private void announce(Session session, ProtectionReport plan) {
    List<String> lines = steps(plan, false);
    if (!session.script()) {
      announced.put(plan.vm(), lines.subList(1, lines.size()));
    }
    session.also(lines);
    session.terminal().flush();
  }

  private List<String> describe(ProtectionReport report, boolean ended) {
    List<String> lines = steps(report, ended);
    lines.removeAll(announced.getOrDefault(report.vm(), List.of()));
    report.notes().forEach(note -> lines.add("  note: " + note));
    lines.addAll(PolicyText.authorizedKeys(List.of(report)));
    return lines;
  }

  /// Only a question or --yes deletes the snapshots of mirrors.
  private void confirmPlan(Session session) {
    freesMirrors = Boolean.TRUE.equals(direct) && (asks(session) || !session.asks()) ? true : null;
  }

  /// True if the plan may have to be confirmed.
  private boolean needsConsent(Session session) {
    return asks(session)
        || (!dryRun
            && !off
            && session.asks()
            && (keep != null || destKeep != null || !to.isEmpty() || !unset.isEmpty()));
  }

  /// True if a person answers the questions.
  private boolean asks(Session session) {
    Terminal.Tty tty = session.terminal().tty();
    return !dryRun && !off && !session.json() && session.asks() && tty.in() && tty.err();
  }

  private boolean confirmed(Session session, List<ProtectionReport> plans) throws IOException {
    List<String> deletions = new ArrayList<>();
    for (ProtectionReport plan : plans) {
      plan.retention().stream()
          // Without an answer, the mirrors keep their data.
          .filter(each ->
              each.destructive() && (asks(session) || !each.keep().equals(Keep.NONE.toString())))
          .forEach(each -> deletions.add("vm %s, %s.".formatted(plan.vm(), each.text())));
    }
    if (deletions.isEmpty()) {
      return true;
    }
    // A question has one line.
    session.note("This change deletes history, or ends a destination:");
    deletions.forEach(each -> session.note("  " + each));
    return session.confirmed("Deleted history cannot be recovered.");
  }

  private HostProtection callForAll(Session session, boolean planOnly) {
    return off
        ? session.call(ProtectionOperations.UNPROTECT_HOST, new UnprotectHost(libvirt, planOnly))
        : session.call(
            ProtectionOperations.PROTECT_HOST,
            ProtectHost.of()
                .libvirt(libvirt)
                .except(except)
                .keep(keep)
                .to(to)
                .destKeep(destKeep)
                .testBoot(testBoot)
                .pattern(pattern)
                .pool(pool)
                .at(at)
                .quiesce(quiesce)
                .bitmaps(bitmaps)
                .plainMirror(plainMirror)
                .direct(direct)
                .freeMirrors(freesMirrors)
                .dryRun(planOnly)
                .unset(unset)
                .away(away)
                .build());
  }

  private void runForAll(Session session) throws IOException {
    if (needsConsent(session) && !confirmed(session, callForAll(session, true).vms())) {
      return;
    }
    confirmPlan(session);
    // The first backups may take hours, so each VM is printed when it is done.
    Set<ProtectionReport> printed = new HashSet<>();
    session.onEvent(event -> {
      if (event instanceof ProtectionReport report && !session.json()) {
        try {
          session.answer(report, steps(report, false));
          session.terminal().flush();
          printed.add(report);
        } catch (ClosedOutputException _) {
          // The other VMs are still protected. Printing the rest afterwards reports the error.
        }
      }
    });
    HostProtection host = callForAll(session, dryRun);
    List<String> lines = new ArrayList<>();
    host.vms().stream()
        .filter(each -> !printed.contains(each))
        .forEach(each -> lines.addAll(steps(each, false)));
    lines.addAll(PolicyText.notes(host.vms()));
    lines.addAll(PolicyText.authorizedKeys(host.vms()));
    host.ended().forEach(each -> lines.addAll(describe(each, true)));
    host.skipped().forEach(each -> lines.add("skipped " + each));
    host.unmatched().forEach(each -> lines.add(PolicyText.unmatched(each)));
    if (!dryRun && off) {
      lines.add(
          host.ok() ? "the rule is removed" : "the rule stays; repeat the command after the fix");
    } else if (!dryRun) {
      lines.add("the rule is stored; upkeep applies it to new domains");
    }
    session.answer(host, lines);
    if (!host.ok()) {
      session.exitWith(ExitCode.ERROR);
    }
  }

  private ProtectionReport call(Session session, boolean planOnly) {
    return off
        ? session.call(ProtectionOperations.UNPROTECT, new UnprotectVm(vm, planOnly))
        : session.call(ProtectionOperations.PROTECT, request(planOnly));
  }

  private ProtectVm request(boolean planOnly) {
    return ProtectVm.of(vm)
        .keep(keep)
        .to(to)
        .testBoot(testBoot)
        .pattern(pattern)
        .pool(pool)
        .exclude(exclude)
        .dryRun(planOnly)
        .destKeep(destKeep)
        .away(away)
        .takeIn(takeIn)
        .leaveDisks(leaveDisks)
        .at(at)
        .quiesce(quiesce)
        .bitmaps(bitmaps)
        .plainMirror(plainMirror)
        .direct(direct)
        .freeMirrors(freesMirrors)
        .unset(unset)
        .forgetDisk(forgetDisk)
        .build();
  }

  private List<String> steps(ProtectionReport report, boolean ended) {
    List<String> lines =
        new ArrayList<>(List.of("vm %s: %s".formatted(report.vm(), outcome(report, ended))));
    report
        .changes()
        .forEach(each -> lines.add("  %-9s  %s".formatted("change", PolicyText.change(each))));
    for (ProtectionStep step : report.steps()) {
      String part = label(step);
      if (step.problem() == null) {
        lines.add("  %-9s  %s".formatted(part, step.text()));
      } else {
        lines.add("! %-9s  failed: %s".formatted(part, step.problem()));
        if (step.cure() != null) {
          lines.add("  cure: " + step.cure());
        }
      }
    }
    return lines;
  }

  /// The API has one part for all destinations.
  private static String label(ProtectionStep step) {
    return step.destination() != null && CopyKind.at(step.destination()) == CopyKind.BACKUP
        ? CopyKind.BACKUP.noun()
        : Enums.word(step.part()).replace('-', ' ');
  }

  private static String outcome(ProtectionReport report, boolean ended) {
    if (report.steps().isEmpty()) {
      return "has no protection of its own";
    }
    if (!report.done()) {
      return "plan";
    }
    if (!ended
        && report.ok()
        && report.steps().stream().allMatch(step -> step.part() == ProtectionPart.DISKS)) {
      // Such a request does not start a protection.
      return "disks updated";
    }
    return ended
        ? "no longer protected"
        : report.ok() ? "protected" : "not fully protected; repeat the command after the fix";
  }
}
