// SPDX-License-Identifier: Apache-2.0
package io.varve.cli.command;

import io.varve.api.vm.VmSnapshot;
import io.varve.cli.text.Elapsed;
import io.varve.cli.text.Table;
import io.varve.cli.text.Table.Column;
import io.varve.cli.text.TreeLines;
import io.varve.engine.model.Consistency;
import io.varve.engine.model.Count;
import io.varve.engine.model.DiskView;
import io.varve.engine.model.ExcludedDisk;
import io.varve.engine.model.VmDiskView;
import io.varve.engine.model.VmSnapshotOutcome;
import io.varve.engine.model.VmSnapshotSpec;
import io.varve.engine.model.VmSnapshotView;
import io.varve.engine.model.VmStatus;
import io.varve.engine.model.VmView;
import io.varve.ops.Enums;
import java.nio.file.Path;
import java.time.Instant;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.function.Function;
import org.jspecify.annotations.Nullable;

/// What `varve vm` tells people.
final class VmText {
  /// Takes the place of a state in the tree.
  private static final VmSnapshotView HERE =
      new VmSnapshotView("", Instant.EPOCH, null, null, 0, List.of(), null, null, null, false);

  private VmText() {}

  /// A VM that was made known.
  static List<String> added(VmView vm) {
    List<String> lines = new ArrayList<>(lines(vm));
    if (vm.problem() != null) {
      lines.add("  it is registered although it cannot be reached now");
    }
    return lines;
  }

  static List<String> lines(VmView vm) {
    Table facts = new Table(Column.left(""), Column.left(""));
    facts.row("address", vm.address());
    if (vm.program() != null) {
      facts.row("program", vm.program());
    }
    if (vm.problem() != null) {
      facts.row("problem", vm.problem());
    }
    if (vm.cure() != null) {
      facts.row("cure", vm.cure());
    }
    if (vm.status() == VmStatus.WAITING) {
      facts.row("waits for", "its memory: varve vm resume " + vm.name());
    }
    if (vm.status() == VmStatus.SAVED) {
      facts.row("saved", "its next start restores a managed save");
    }
    if (!vm.disks().isEmpty() && vm.snapshots().isEmpty()) {
      facts.row("snapshots", "none");
    }
    List<String> lines = new ArrayList<>();
    lines.add("vm %s: %s".formatted(vm.name(), Shapes.word(vm.status())));
    lines.addAll(facts.forPeople("  "));
    Table disks = disks(vm);
    lines.addAll(disks.isEmpty() ? List.of() : disks.forPeople("  "));
    lines.addAll(excluded("not in snapshots", vm.excluded()));
    return lines;
  }

  /// Prints warnings about libvirt's limits to standard error, one sentence per line. JSON output
  /// has a `warnings` field instead.
  static void warnings(Session session, List<String> warnings) {
    for (String warning : warnings) {
      ("! " + warning).replace(". ", ".\n  ").lines().forEach(session::note);
    }
  }

  /// One line for each writable disk that an operation leaves out.
  static List<String> excluded(String what, List<ExcludedDisk> disks) {
    return disks.stream()
        .filter(ExcludedDisk::writable)
        .map(disk -> "  " + what + ": " + disk.label())
        .toList();
  }

  /// True if the VM has the disks that the snapshot's memory depends on, and no others.
  static boolean isResumable(VmView vm, VmSnapshotView snapshot) {
    return snapshot.memoryBytes() > 0
        && snapshot.excluded().isEmpty()
        && snapshot.detached().isEmpty()
        && vm.excluded().stream().noneMatch(ExcludedDisk::affectsMemory);
  }

  /// Tells of devices with a frozen layer of a pool, as a VM has them that was started with an old
  /// path.
  ///
  /// @param pools the folders of virtual storage
  static List<String> oldPaths(VmView vm, List<Path> pools) {
    List<String> lines = new ArrayList<>();
    if (vm.problem() != null) {
      // A verb that was cut short has disks to finish, and their layers are unknown until then.
      return lines;
    }
    for (VmDiskView disk : vm.disks()) {
      if (disk.disk() == null && pools.stream().anyMatch(disk.file()::startsWith)) {
        if (VmAddress.isLibvirt(vm.address())
            && vm.status() != VmStatus.RUNNING
            && vm.status() != VmStatus.PAUSED) {
          lines.add(
              "  %s does not name the active layer of a disk: run varve doctor"
                  .formatted(disk.device()));
          continue;
        }
        lines.add(
            "  %s has a snapshot open: the VM was started with an old path."
                .formatted(disk.device()));
        lines.add(
            "    Shut it down, and start it with the file that 'varve disk path DISK' prints.");
      }
    }
    return lines;
  }

  static Table disks(VmView vm) {
    Table table = new Table(Column.left("DEVICE"), Column.left("DISK"), Column.left("FILE"));
    for (VmDiskView disk : vm.disks()) {
      table.row(or(disk.device(), "-"), or(disk.disk(), "-"), disk.file());
    }
    for (ExcludedDisk disk : vm.excluded()) {
      if (vm.disks().stream().noneMatch(listed -> listed.device().equals(disk.device()))) {
        table.row(disk.device(), "-", disk.source());
      }
    }
    return table;
  }

  private static String or(@Nullable String text, String otherwise) {
    return text == null || text.isEmpty() ? otherwise : text;
  }

  /// A snapshot of a VM.
  ///
  /// @param now its disks after it
  static List<String> taken(VmSnapshotOutcome taken, VmSnapshotSpec spec, List<DiskView> now) {
    List<String> lines = new ArrayList<>();
    lines.add(
        "%s@%s: atomic snapshot of %s%s"
            .formatted(
                taken.vm(),
                taken.name(),
                Count.of(now.size(), "disk"),
                // libvirt does not tell how long a switch took.
                taken.reached() == Consistency.OFF || taken.pause().isZero()
                    ? ""
                    : "; guest paused for " + Elapsed.human(taken.pause())));
    lines.add("  " + consistency(spec.asked(), taken.reached()));
    lines.addAll(excluded("not in the snapshot", taken.excluded()));

    taken.troubles().forEach(trouble -> lines.add("  warning: " + trouble));
    now.forEach(disk -> lines.addAll(LegacyNewFile.lines(disk)));
    return lines;
  }

  private static String consistency(Consistency asked, Consistency reached) {
    if (reached != asked && reached != Consistency.OFF) {
      return what(reached) + "; requested: " + what(asked);
    }
    return switch (reached) {
      case OFF -> "the VM was off";
      case MEMORY -> "with memory: the guest can be resumed";
      case QUIESCED -> "quiesced: the guest's file systems were flushed and frozen";
      case CRASH -> "crash-consistent: like the disks after a power failure";
    };
  }

  private static String what(@Nullable Consistency state) {
    return switch (state) {
      case null -> "-";
      case OFF -> "VM was off";
      case MEMORY -> "with memory";
      case QUIESCED -> "quiesced";
      case CRASH -> "crash-consistent";
    };
  }

  /// The states that a VM can go back to, as a tree that ends in "you are here".
  static List<String> snapshots(Session session, VmView vm) {
    if (vm.snapshots().isEmpty()) {
      return List.of();
    }
    Table table =
        new Table(
            Column.left("SNAPSHOT"),
            Column.left("TAKEN"),
            Column.left("STATE"),
            Column.right("MEMORY"),
            Column.left("RESTORE WITH"));
    boolean inside = VmStandstill.isInside(session, vm);
    tree(vm, session.unicode())
        .forEach(line -> row(session, table, line, !inside && isResumable(vm, line.node())));
    List<String> lines = new ArrayList<>(session.table(table, "  "));
    lines.addAll(differences(vm, VmSnapshotView::excluded, "is not part of"));
    lines.addAll(differences(vm, VmSnapshotView::detached, "is no longer attached, but part of"));
    return lines;
  }

  /// One line for each disk, however many snapshots it concerns.
  private static List<String> differences(
      VmView vm, Function<VmSnapshotView, List<String>> disks, String relation) {
    Map<String, List<String>> snapshots = new LinkedHashMap<>();
    for (VmSnapshotView snapshot : vm.snapshots()) {
      disks
          .apply(snapshot)
          .forEach(disk ->
              snapshots.computeIfAbsent(disk, _ -> new ArrayList<>()).add("@" + snapshot.name()));
    }
    List<String> lines = new ArrayList<>();
    snapshots.forEach((disk, names) ->
        lines.add(
            "  %s %s %s"
                .formatted(
                    disk,
                    relation,
                    names.size() <= 3
                        ? String.join(", ", names)
                        : "%d snapshots up to %s".formatted(names.size(), names.getLast()))));
    return lines;
  }

  static List<TreeLines.Line<VmSnapshotView>> tree(VmView vm, boolean unicode) {
    Map<String, List<VmSnapshotView>> above = new HashMap<>();
    for (VmSnapshotView state : vm.snapshots()) {
      above.computeIfAbsent(or(state.parent(), ""), _ -> new ArrayList<>()).add(state);
    }
    List<VmSnapshotView> roots = new ArrayList<>(above.getOrDefault("", List.of()));
    if (vm.snapshots().stream().noneMatch(VmSnapshotView::current)) {
      roots.add(HERE);
    }
    return new TreeLines(unicode).of(roots, state -> above(state, above));
  }

  /// The VM itself comes after the states that stand on the same.
  private static List<VmSnapshotView> above(
      VmSnapshotView state, Map<String, List<VmSnapshotView>> above) {
    List<VmSnapshotView> next = new ArrayList<>();
    if (state != HERE && state.problem() == null) {
      next.addAll(above.getOrDefault(state.name(), List.of()));
    }
    if (state.current()) {
      next.add(HERE);
    }
    return next;
  }

  private static void row(
      Session session, Table table, TreeLines.Line<VmSnapshotView> line, boolean resumable) {
    VmSnapshotView state = line.node();
    if (state == HERE) {
      table.row(line.marks() + (session.unicode() ? "● " : "* ") + "you are here", "", "", "", "");
      return;
    }
    table.row(
        line.marks() + "@" + state.name(),
        session.time(state.created()),
        what(state.reached())
            + (state.asked() == state.reached() ? "" : " (requested: " + what(state.asked()) + ")"),
        state.memoryBytes() == 0 ? "-" : session.size(state.memoryBytes()),
        state.problem() != null ? "! " + state.problem() : way(resumable));
  }

  private static String way(boolean resumable) {
    return resumable ? "vm revert, then vm resume or a boot" : "vm revert";
  }

  /// What is noted of the state that the snapshot of a disk belongs to.
  static String state(VmSnapshot state) {
    return consistency(
        Enums.convert(Objects.requireNonNull(state.asked()), Consistency.class),
        Enums.convert(Objects.requireNonNull(state.reached()), Consistency.class));
  }

  static String state(VmSnapshotView state) {
    return consistency(
        Objects.requireNonNull(state.asked()), Objects.requireNonNull(state.reached()));
  }
}
