// SPDX-License-Identifier: Apache-2.0
package io.varve.cli.command;

import io.varve.api.vm.CloneOrigin;
import io.varve.api.vm.ResetVm;
import io.varve.api.vm.RevertVm;
import io.varve.api.vm.Vm;
import io.varve.api.vm.VmOperations;
import io.varve.api.vm.VmRequest;
import io.varve.api.vm.VmReset;
import io.varve.api.vm.VmStatus;
import io.varve.cli.UsageException;
import java.io.IOException;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.stream.Collectors;
import org.jspecify.annotations.Nullable;
import picocli.CommandLine.Command;
import picocli.CommandLine.Mixin;
import picocli.CommandLine.Option;
import picocli.CommandLine.Parameters;

/// `varve vm reset`.
@Command(
    name = "reset",
    description = {
      "Returns clones to their template's snapshot, or moves them to another one.",
      "A clone keeps its name, UUID, addresses, seed, hardware, protection and snapshots. A running"
          + " guest is powered off and started again. The current state is kept for 24 hours if it"
          + " has changes, and the output has the command that undoes the reset.",
      "",
      "Disks that were added to the clone, or are marked snapshot='no', stay as they are. Only a"
          + " fast clone can be reset, and only while that snapshot exists.",
    },
    footerHeading = "%nExamples:%n",
    footer = {
      "  varve vm reset alice",
      "  varve vm reset alice --to shop@mar --keep-as february",
      "  varve vm reset test-001 --resume --discard --yes",
      "  varve vm reset --all --to shop@mar --yes",
    })
final class VmResetAction extends Action {
  @Parameters(
      arity = "0..1",
      paramLabel = "VM[,VM...]",
      description = "the clones; * and ? are wildcards")
  @Nullable String what;

  @Option(
      names = "--to",
      paramLabel = "TEMPLATE@SNAP",
      description = "move them to this version of their template")
  @Nullable String to;

  @Option(
      names = "--all",
      description = "with --to: all fast clones of that template, except those that expire")
  boolean all;

  @Option(
      names = "--exclude",
      paramLabel = "DEVICE",
      split = ",",
      description = "leave these disks as they are, also in later resets; none ends that")
  List<String> exclude = new ArrayList<>();

  @Option(
      names = "--resume",
      description = "start them from the snapshot's memory, each with its own identity")
  boolean resume;

  @Mixin RevertText.Keeping keeping = new RevertText.Keeping();

  @Option(
      names = {"-n", "--dry-run"},
      description = "show what would be reset, and change nothing")
  boolean dryRun;

  @Override
  void run(Session session) throws IOException {
    keeping.check();
    List<String> vms = select(session);
    boolean single = vms.size() == 1 && what != null && !CloneSelection.hasPattern(what);
    // No clone changes unless all can.
    List<VmReset> plans =
        single && !dryRun && !session.asks()
            ? List.of()
            : session.callForEach(vms, vm -> session.call(VmOperations.PREVIEW_RESET, request(vm)));
    List<VmReset> results = plans;
    if (dryRun) {
      plans.forEach(plan -> session.also(planned(plan)));
    } else if (isConfirmed(session, plans)) {
      results =
          CloneSelection.forEach(
              session,
              vms,
              "reset",
              vm -> session.call(VmOperations.RESET, request(vm)),
              done -> session.also(lines(done)));
    } else {
      return;
    }
    session.answer(single ? results.getFirst() : Map.of("vms", results), List.of());
  }

  /// Runs a revert of a clone to the snapshot that it was cloned from, which is a reset.
  ///
  /// @return false if the revert asks for anything else
  static boolean runIfOrigin(Session session, RevertVm revert, boolean dryRun) throws IOException {
    Vm vm = session.call(VmOperations.SHOW_WITHOUT_SPACE, new VmRequest(revert.vm())).vm();
    if (vm.origin() == null
        || !revert.snapshot().equals(vm.origin().snapshot())
        || revert.restoreDefinition()
        || revert.fetchFrom() != null
        || vm.snapshots().stream().anyMatch(own -> own.name().equals(revert.snapshot()))) {
      return false;
    }
    if (vm.status() != VmStatus.OFF && !revert.restart() && !revert.resume()) {
      throw new UsageException(
          "VM '%s' is not off".formatted(vm.name()),
          "add --restart, or run: varve vm reset " + vm.name());
    }
    VmResetAction reset = new VmResetAction();
    reset.what = revert.vm();
    reset.keeping.keepAs = revert.keepAs();
    reset.keeping.discard = revert.discard();
    reset.resume = revert.resume();
    reset.dryRun = dryRun;
    reset.run(session);
    return true;
  }

  private List<String> select(Session session) {
    if (what != null && !all) {
      return CloneSelection.of(session, what, CloneOrigin::linked);
    }
    if (what != null || !all || to == null) {
      throw new UsageException(
          "give either VMs, or --all with --to", "for example: varve vm reset --all --to gold@mar");
    }
    String template = VmSnapshots.Point.of(to, null).vm();
    List<Vm> clones =
        CloneSelection.clones(
            session,
            null,
            origin ->
                origin.linked() && origin.expires() == null && template.equals(origin.template()));
    if (clones.isEmpty()) {
      throw new UsageException(
          "VM '%s' has no fast clones without an expiry".formatted(template),
          "see the clones with varve vm list");
    }
    return clones.stream().map(CloneSelection::withId).toList();
  }

  private ResetVm request(String vm) {
    return new ResetVm(vm, to, exclude, keeping.keepAs, keeping.discard, resume);
  }

  /// As in a revert, only a restart or a loss needs a confirmation.
  private boolean isConfirmed(Session session, List<VmReset> plans) throws IOException {
    if (!session.asks()
        || (!keeping.discard
            && plans.stream().noneMatch(plan -> plan.restarts() || plan.undoObstacle() != null))) {
      return true;
    }
    return session.confirmed(
        plans.stream()
            .map(plan ->
                "Resets VM %s to %s%s.%s"
                    .formatted(
                        plan.vm(),
                        version(plan),
                        plan.restarts() ? ", and restarts it" : "",
                        plan.undoObstacle() != null
                            ? " Its changes are lost: " + plan.undoObstacle() + "."
                            : keeping.discard ? " Its changes are lost." : ""))
            .collect(Collectors.joining(" ")));
  }

  private static String version(VmReset reset) {
    return Objects.requireNonNullElse(reset.version(), "its first state");
  }

  private List<String> planned(VmReset plan) {
    List<String> lines = new ArrayList<>();
    lines.add(
        "vm %s: would be reset to %s; %s"
            .formatted(
                plan.vm(),
                version(plan),
                resume
                    ? "the guest would resume"
                    : plan.restarts() ? "the guest would restart" : "it would stay off"));
    lines.add("  disks: " + String.join(", ", plan.disks()));
    if (!plan.keptDisks().isEmpty()) {
      lines.add("  would keep: " + String.join(", ", plan.keptDisks()));
    }
    if (plan.undoObstacle() != null) {
      lines.add("  its changes would be lost: " + plan.undoObstacle());
    }
    return lines;
  }

  private List<String> lines(VmReset done) {
    List<String> lines = new ArrayList<>();
    lines.add(
        "vm %s: at %s, %s"
            .formatted(
                done.vm(),
                version(done),
                resume ? "resumed" : done.restarts() ? "running" : "off"));
    if (!done.keptDisks().isEmpty()) {
      lines.add("  kept: " + String.join(", ", done.keptDisks()));
    }
    if (done.undoSnapshot() != null) {
      lines.add(
          "  to undo%s: varve vm revert %s@%s%s"
              .formatted(
                  keeping.keepAs == null ? " within 24 hours" : "",
                  done.vm(),
                  done.undoSnapshot(),
                  done.restarts() || resume ? " --restart" : ""));
    }
    return lines;
  }
}
