// SPDX-License-Identifier: Apache-2.0
package io.varve.cli.command;

import io.varve.api.recovery.HostRestorePart;
import io.varve.api.recovery.HostRestoreState;
import io.varve.api.recovery.HostRestoreStep;
import io.varve.api.recovery.HostRestoreVm;
import io.varve.api.recovery.RestoreHost;
import io.varve.api.recovery.RestoreHostBuilder;
import io.varve.api.recovery.RestoreOperations;
import io.varve.api.recovery.RestoredDisk;
import io.varve.api.recovery.RestoredHost;
import io.varve.api.recovery.RestoredVm;
import io.varve.cli.ExitCode;
import io.varve.cli.text.Table;
import io.varve.cli.text.Table.Column;
import io.varve.engine.text.Count;
import io.varve.ops.Enums;
import java.io.IOException;
import java.time.Instant;
import java.util.ArrayList;
import java.util.List;
import java.util.Objects;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import picocli.CommandLine.Option;

/// `varve vm restore SOURCE --all`.
final class VmRestoreAll {
  @Option(names = "--all", description = "restore all VMs of SOURCE, and the host's settings")
  boolean all;

  @Option(
      names = "--except",
      paramLabel = "PATTERN",
      description = "with --all: leave out the VMs of this name; repeatable")
  List<String> except = new ArrayList<>();

  @Option(
      names = "--from-host",
      paramLabel = "HOST",
      description = "with --all: only the VMs of this host; repeatable")
  List<String> fromHost = new ArrayList<>();

  @Option(
      names = "--before",
      paramLabel = "TIME",
      description = "with --all: the last snapshots until then, such as 3d or 'yesterday 18:00'")
  @Nullable String before;

  @Option(
      names = "--take-over",
      description =
          "with --all: confirm that the old host is gone, so that the VMs write to its destinations"
              + " and retention runs there")
  boolean takeOver;

  @Option(
      names = "--attach",
      paramLabel = "IMAGE",
      description =
          "with --all: confirm that this existing image or backing file belongs to the VM that"
              + " names it; repeatable")
  List<String> attach = new ArrayList<>();

  /// True if an option is given that needs `--all`.
  boolean hasOptions() {
    return !except.isEmpty()
        || !fromHost.isEmpty()
        || before != null
        || takeOver
        || !attach.isEmpty();
  }

  /// Adds these options to a request.
  RestoreHost complete(Session session, RestoreHostBuilder request) {
    return request
        .except(except)
        .fromHost(fromHost)
        .before(before == null ? null : Times.until(session, "--before", before))
        .takeOver(takeOver)
        .attach(attach)
        .build();
  }

  private static RestoredHost preview(Session session, RestoreHost request) {
    return session.call(RestoreOperations.RESTORE_HOST, request.toBuilder().dryRun(true).build());
  }

  /// Asks about the existing images that only the source names, and adds those that are confirmed.
  private static RestoreHost askForImages(Session session, RestoreHost request, RestoredHost plan)
      throws IOException {
    List<String> confirmed = new ArrayList<>(request.attach());
    for (HostRestoreVm vm : plan.vms()) {
      if (vm.unconfirmed().isEmpty() || !session.mayAsk()) {
        continue;
      }
      session.note("The source says that these files are the disks of VM %s:".formatted(vm.name()));
      vm.unconfirmed().forEach(file -> session.note("  " + file));
      if (session.agrees("Its guest could read and write them.", "Attach them as they are?")) {
        confirmed.addAll(vm.unconfirmed());
      }
    }
    return request.toBuilder().attach(confirmed).build();
  }

  static void run(Session session, RestoreHost given) throws IOException {
    RestoreHost request = given;
    if (!request.dryRun() && session.asks()) {
      RestoredHost plan = preview(session, request);
      request = askForImages(session, request, plan);
      if (!request.equals(given)) {
        plan = preview(session, request);
      }
      lines(session, plan).forEach(session::note);
      if (!request.trustDefinition() && WithheldText.trusts(session, plan)) {
        run(session, request.toBuilder().trustDefinition(true).build());
        return;
      }
      if (!session.confirmed(
          "Restores %s. They must not run on another host.%s"
              .formatted(
                  Count.of(count(plan, HostRestoreState.PLANNED), "VM"),
                  request.replace() || request.toOriginal()
                      ? " Disks that are overwritten are saved as a snapshot first."
                      : ""))) {
        return;
      }
    }
    session.onEvent(event -> {
      if (event instanceof HostRestoreVm vm && vm.state() != HostRestoreState.PRESENT) {
        session.note("vm %s: %s".formatted(vm.name(), Enums.word(vm.state())));
      } else if (event instanceof HostRestoreStep step) {
        session.note(step.text());
      }
    });
    RestoredHost result = session.call(RestoreOperations.RESTORE_HOST, request);
    List<String> lines = lines(session, result);
    if (result.done() && !result.hooks().isEmpty()) {
      lines.add("hooks are not restored; complete each '...', and run:");
      result.hooks().forEach(each -> lines.add("  " + each));
    }
    if (!result.ok()) {
      if (result.done()) {
        lines.add("next: remove the causes, and repeat the command");
      }
      session.exitWith(ExitCode.ERROR);
    }
    session.answer(result, lines);
  }

  private static int count(RestoredHost result, HostRestoreState state) {
    return (int) result.vms().stream().filter(vm -> vm.state() == state).count();
  }

  private static List<String> lines(Session session, RestoredHost result) {
    List<String> lines = new ArrayList<>();
    lines.add(
        Stream.of(HostRestoreState.values())
            .filter(state -> count(result, state) > 0)
            .map(state -> count(result, state) + " " + Enums.word(state))
            .collect(Collectors.joining(", ", result.source() + ": ", "")));
    Table table =
        new Table(
            Column.left("VM"),
            Column.left("STATE"),
            Column.left("SNAPSHOT"),
            Column.left("TAKEN"),
            Column.right("SIZE"),
            Column.left("START"),
            Column.left("PROTECTION"));
    List<String> details = new ArrayList<>();
    for (HostRestoreVm vm : result.vms()) {
      RestoredVm restored = vm.restored();
      Instant taken = restored == null ? vm.taken() : restored.taken();
      table.row(
          vm.name(),
          Enums.word(vm.state()),
          restored == null ? Objects.requireNonNullElse(vm.snapshot(), "-") : restored.snapshot(),
          taken == null ? "-" : Times.precise(session, taken),
          restored == null
              ? "-"
              : session.size(restored.disks().stream().mapToLong(RestoredDisk::sizeBytes).sum()),
          text(vm, HostRestorePart.START),
          text(vm, HostRestorePart.PROTECTION));
      List<String> own = new ArrayList<>();
      if (restored != null) {
        own.addAll(RevertText.images(restored.images(), vm.state() != HostRestoreState.PLANNED));
        own.addAll(VmRestore.remarks(restored));
        own.addAll(
            vm.state() == HostRestoreState.PLANNED
                ? VmText.plannedChanges(restored.changes())
                : VmText.changes(restored.changes()));
      }
      own.addAll(VmText.changes(vm.withheld()));
      own.addAll(WithheldText.advice(vm.name(), WithheldText.changes(vm), result.done()));
      vm.steps().stream()
          .filter(step -> step.problem() != null || step.part() == HostRestorePart.DISKS)
          .forEach(step -> own.addAll(describe("  ", step)));
      if (!own.isEmpty()) {
        details.add("vm " + vm.name() + ":");
        details.addAll(own);
      }
    }
    lines.addAll(session.table(table, "  "));
    lines.addAll(details);
    result.steps().forEach(step -> lines.addAll(describe(Enums.word(step.part()) + " ", step)));
    result.skipped().forEach(each -> lines.add("skipped " + each));
    if (!result.withheld().isEmpty()) {
      lines.add(
          "nothing is written to %s; once the old host is gone, repeat the command with --take-over"
              .formatted(String.join(", ", result.withheld())));
    }
    return lines;
  }

  private static String text(HostRestoreVm vm, HostRestorePart part) {
    return vm.steps().stream()
        .filter(step -> step.part() == part)
        .map(step -> step.problem() == null ? step.text() : "failed")
        .findFirst()
        .orElse(vm.state() == HostRestoreState.PRESENT ? "unchanged" : "-");
  }

  private static List<String> describe(String prefix, HostRestoreStep step) {
    if (step.problem() == null) {
      return List.of(prefix + step.text());
    }
    List<String> lines = new ArrayList<>(List.of(prefix + step.text(), "! " + step.problem()));
    if (step.cure() != null) {
      step.cure()
          .lines()
          .forEach(line -> lines.add((lines.size() == 2 ? "  cure: " : "  ") + line));
    }
    return lines;
  }
}
