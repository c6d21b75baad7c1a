// SPDX-License-Identifier: Apache-2.0
package io.varve.cli.command;

import io.varve.cli.UsageException;
import io.varve.cli.text.Elapsed;
import io.varve.engine.DiskAddress;
import io.varve.engine.model.DiskView;
import io.varve.engine.model.VmDiskView;
import io.varve.engine.model.VmRevertSpec;
import io.varve.engine.model.VmSnapshotOutcome;
import io.varve.engine.model.VmSnapshotSpec;
import io.varve.engine.model.VmStatus;
import io.varve.engine.model.VmView;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.HashSet;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Objects;
import java.util.Set;
import java.util.UUID;
import org.jspecify.annotations.Nullable;
import picocli.CommandLine.Command;
import picocli.CommandLine.Mixin;
import picocli.CommandLine.Option;
import picocli.CommandLine.Parameters;

/// `varve vm snapshot` and `revert`: all disks of a VM as one.
final class VmSnapshots {
  private VmSnapshots() {}

  /// A snapshot of a VM, as `VM@NAME` or `VM NAME`.
  record Point(String vm, String snapshot) {
    static Point of(String first, @Nullable String second) {
      String[] parts = (second == null ? first : first + "@" + second).split("@", -1);
      if (parts.length != 2) {
        throw new UsageException(
            "'%s' is no snapshot of a VM".formatted(first), "write VM@NAME, such as shop@monday");
      }
      return new Point(parts[0], parts[1]);
    }
  }

  /// The disks that a verb has moved, as they are after it.
  private static List<DiskView> now(Session session, List<String> disks) {
    return disks.stream()
        .map(disk -> session.varve().disks().show(DiskAddress.parseDisk(disk)))
        .toList();
  }

  private static List<String> inPools(VmView vm) {
    return vm.disks().stream().map(VmDiskView::disk).filter(Objects::nonNull).toList();
  }

  /// Takes a snapshot of all disks of a VM.
  @Command(
      name = "snapshot",
      aliases = "snap",
      description = {
        "Takes a snapshot of all disks of a VM at one instant: each has it, or none.",
        "The VM goes on at once. The snapshot is what a power cut would leave: what the guest had",
        "flushed is there, on all disks of the same moment. With --quiesce the guest agent flushes",
        "and freezes the file systems for that moment. With --memory the guest can go on where it",
        "was: see 'varve vm resume'. Its memory takes room in the pool, and the guest stands for a",
        "part of a second. With disks on external storage it stands until all memory is written.",
        "",
        "UEFI variables, the state of a TPM and the VM's definition are kept with each snapshot.",
        "Disks that lie in no pool are left out, by name. Each disk has the snapshot as DISK@NAME.",
      },
      footerHeading = "%nExamples:%n",
      footer = {
        "  varve vm snapshot shop@before-upgrade",
        "  varve vm snapshot shop@nightly --quiesce",
        "  varve vm snapshot shop@lunch --memory",
      })
  static final class Take extends Action {
    @Parameters(index = "0", paramLabel = "VM@NAME")
    String snapshot = "";

    @Parameters(index = "1", arity = "0..1", hidden = true)
    @Nullable String name;

    @Option(
        names = "--quiesce",
        description = "the guest agent flushes and freezes the file systems")
    boolean quiesce;

    @Option(names = "--memory", description = "keeps the guest's memory of the same instant")
    boolean memory;

    @Mixin FreezeTimeout freezeTimeout = new FreezeTimeout();

    @Mixin Remarks.Given remark = new Remarks.Given();

    @Override
    void run(Session session) {
      Point point = Point.of(snapshot, name);
      remark.check(session);
      VmSnapshotSpec spec = new VmSnapshotSpec(quiesce, memory, freezeTimeout.checked(quiesce));
      if (memory) {
        VmStandstill.announced(session, point.vm());
      }
      VmSnapshotOutcome taken = session.varve().vms().snapshot(point.vm(), point.snapshot(), spec);
      remark.note(
          session,
          taken.disks().stream()
              .map(each -> DiskAddress.parseDisk(each.disk()).at(each.name()))
              .toList());
      List<String> names = taken.disks().stream().map(each -> each.disk()).toList();
      if (session.json()) {
        List<Path> files = NewFile.of(session, names);
        session.answer(Shapes.vmSnapshot(taken, spec, files));
        return;
      }
      List<DiskView> disks = now(session, names);
      List<Path> files = disks.stream().map(DiskView::file).toList();
      session.answer(Shapes.vmSnapshot(taken, spec, files), VmText.taken(taken, spec, disks));
      disks.forEach(disk -> VmDepth.note(session, disk));
    }
  }

  /// Takes a VM back to a snapshot.
  @Command(
      name = "revert",
      aliases = "rollback",
      description = {
        "Makes all disks of a VM what they were at a snapshot that each of them has.",
        "What was written since is lost, unless --keep-as names a snapshot to keep it in. A VM"
            + " that",
        "runs is refused: its guest would not notice that its disks have changed. With --restart",
        "the guest starts anew from the snapshot, as after its reset button. With its disks on",
        "external storage, a guest that runs goes on with the memory of the snapshot, if it was",
        "kept.",
      },
      footerHeading = "%nExamples:%n",
      footer = {
        "  varve vm revert shop@before-upgrade --keep-as broken",
        "  varve vm revert shop@monday --restart --yes",
      })
  static final class Revert extends Action {
    @Parameters(index = "0", paramLabel = "VM@NAME")
    String snapshot = "";

    @Parameters(index = "1", arity = "0..1", hidden = true)
    @Nullable String name;

    @Option(
        names = "--keep-as",
        paramLabel = "NAME",
        description = "takes a snapshot of that name first, so that nothing on disk is lost")
    @Nullable String keepAs;

    @Option(names = "--restart", description = "a guest that runs starts anew from the snapshot")
    boolean restart;

    @Option(
        names = {"--background", "--no-wait"},
        description = "leaves what can be merged by it to 'varve job run'")
    boolean background;

    @Override
    void run(Session session) throws Exception {
      Point point = Point.of(snapshot, name);
      VmView before = session.varve().vms().show(point.vm());
      boolean goesOn =
          runs(before)
              && !restart
              && VmStandstill.hasMemory(before, point.snapshot())
              && VmStandstill.announced(session, point.vm());
      LeftBehind left = LeftBehind.of(session, now(session, inPools(before)));
      String question =
          goesOn
              ? "Takes the guest of %s back to where it was at @%s.%s"
                  .formatted(point.vm(), point.snapshot(), lost(left))
              : question(session, before, point, left);
      if (!question.isEmpty() && !session.confirmed(question)) {
        return;
      }
      Set<String> pools = new LinkedHashSet<>();
      now(session, inPools(before)).forEach(disk -> pools.add(disk.pool()));
      Set<UUID> known = new HashSet<>();
      pools.forEach(pool -> known.addAll(LeftJobs.before(session, pool)));
      long start = System.nanoTime();
      VmRevertSpec spec = new VmRevertSpec(keepAs, restart);
      VmView after = session.varve().vms().revert(point.vm(), point.snapshot(), spec);
      List<String> lines = new ArrayList<>();
      lines.add(
          "vm %s: back to @%s in %s%s"
              .formatted(
                  after.name(),
                  point.snapshot(),
                  Elapsed.human(Elapsed.since(start)),
                  goesOn && after.problem() == null
                      ? "; its guest goes on from there"
                      : runs(before) ? "; its guest starts anew" : ""));
      lines.addAll(VmText.excluded("not reverted", after.excluded()));
      if (after.problem() != null) {
        lines.add("  trouble: " + after.problem());
      }
      if (!session.json()) {
        now(session, inPools(after)).forEach(disk -> lines.addAll(NewFile.lines(disk)));
        lines.addAll(left.lines());
        lines.addAll(
            VmStandstill.isInside(session, after)
                ? VmStandstill.hint(after, point.snapshot())
                : VmResume.hint(after, point.snapshot()));
      }
      List<UUID> jobs = new ArrayList<>();
      pools.forEach(pool -> jobs.addAll(LeftJobs.since(session, pool, known)));
      session.answer(Shapes.vm(after).with("jobs", Shapes.ids(jobs)), lines);
      session.also(LeftJobs.lines(session, LeftJobs.run(session, jobs, background)));
    }

    private static boolean runs(VmView vm) {
      return Set.of(VmStatus.RUNNING, VmStatus.PAUSED, VmStatus.WAITING).contains(vm.status());
    }

    /// What would be lost; empty for nothing, and where the verb is refused anyway.
    private String question(Session session, VmView vm, Point point, LeftBehind left) {
      if (vm.status() == VmStatus.SAVED) {
        return "";
      }
      if (runs(vm)) {
        return restart
            ? "Stops the guest of %s where it is, and starts it anew from @%s.%s"
                .formatted(vm.name(), point.snapshot(), lost(left))
            : "";
      }
      boolean changed = now(session, inPools(vm)).stream().anyMatch(DiskView::changedSince);
      return changed && keepAs == null
          ? "Reverts the disks of %s to @%s.%s".formatted(vm.name(), point.snapshot(), lost(left))
          : "";
    }

    private String lost(LeftBehind left) {
      return keepAs == null ? " What was written since the last snapshot " + left.fate() + "." : "";
    }
  }
}
