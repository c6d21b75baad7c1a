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
            "'%s' is not a VM snapshot".formatted(first), "write VM@NAME, such as shop@monday");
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
        "Takes an atomic snapshot of all disks of a VM.",
        "By default it is crash-consistent: it contains what the guest had flushed. With --quiesce,"
            + " the guest agent flushes and freezes the file systems first. With --memory, the"
            + " guest can be resumed later (see 'varve vm resume'); the memory takes space in the"
            + " pool, and the guest is paused for less than a second. In a pool of --kind external"
            + " it is paused until all memory is written.",
        "",
        "Each snapshot includes the UEFI variables, the TPM state and the VM's definition. Disks"
            + " outside pools are left out and listed in the output. Each disk has the snapshot as"
            + " DISK@NAME.",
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
        description = "flush and freeze the file systems through the guest agent")
    boolean quiesce;

    @Option(names = "--memory", description = "also save the guest's memory")
    boolean memory;

    @Mixin FreezeTimeout freezeTimeout = new FreezeTimeout();

    @Mixin LegacyRemarks.Given remark = new LegacyRemarks.Given();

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
        List<Path> files = LegacyNewFile.of(session, names);
        session.answer(Shapes.vmSnapshot(taken, spec, files));
        return;
      }
      List<DiskView> disks = now(session, names);
      List<Path> files = disks.stream().map(DiskView::file).toList();
      session.answer(Shapes.vmSnapshot(taken, spec, files), VmText.taken(taken, spec, disks));
      disks.forEach(disk -> LegacyVmDepth.note(session, disk));
    }
  }

  /// Takes a VM back to a snapshot.
  @Command(
      name = "revert",
      aliases = "rollback",
      description = {
        "Reverts the disks of a VM to a snapshot.",
        "Changes since the last snapshot are lost, unless --keep-as saves them. Disks that are not"
            + " part of the snapshot stay unchanged and are listed. A running VM needs --restart,"
            + " which resets the guest; a VM with a managed save is refused. In a pool of --kind"
            + " external, a running guest is resumed from the snapshot's memory, if it has any.",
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
        description = "first save the current state as a snapshot with this name")
    @Nullable String keepAs;

    @Option(names = "--restart", description = "reboot a running guest from the snapshot")
    boolean restart;

    @Option(
        names = {"--background", "--no-wait"},
        description = "queue the resulting merges for 'varve job run'")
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
              ? "Reverts the disks and the memory of %s to @%s.%s"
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
          "vm %s: reverted to @%s in %s%s"
              .formatted(
                  after.name(),
                  point.snapshot(),
                  Elapsed.human(Elapsed.since(start)),
                  goesOn && after.problem() == null
                      ? "; guest resumed"
                      : runs(before) ? "; guest restarted" : ""));
      lines.addAll(VmText.excluded("not reverted", after.excluded()));
      if (after.problem() != null) {
        lines.add("  warning: " + after.problem());
      }
      if (!session.json()) {
        now(session, inPools(after)).forEach(disk -> lines.addAll(LegacyNewFile.lines(disk)));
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
            ? "Resets the guest of %s and boots it from @%s.%s"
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
