// SPDX-License-Identifier: Apache-2.0
package io.varve.cli.command;

import io.varve.api.pool.PoolKind;
import io.varve.api.snapshot.KindOfSnapshot;
import io.varve.api.snapshot.TakenSnapshot;
import io.varve.api.vm.Consistency;
import io.varve.api.vm.DefinitionChange;
import io.varve.api.vm.ExcludedDisk;
import io.varve.api.vm.TakenVmSnapshot;
import io.varve.api.vm.TimelineState;
import io.varve.api.vm.Vm;
import io.varve.api.vm.VmDetails;
import io.varve.api.vm.VmDisk;
import io.varve.api.vm.VmSnapshot;
import io.varve.api.vm.VmSnapshotSpace;
import io.varve.api.vm.VmStatus;
import io.varve.cli.text.Elapsed;
import io.varve.cli.text.Table;
import io.varve.cli.text.Table.Column;
import io.varve.cli.text.TreeLines;
import io.varve.engine.text.Count;
import io.varve.ops.Enums;
import io.varve.ops.vm.VmAddresses;
import java.time.Duration;
import java.time.Instant;
import java.time.temporal.ChronoUnit;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.TreeSet;
import java.util.function.Function;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;

/// VMs as text.
final class VmText {
  /// A typical speed of storage.
  private static final long BYTES_PER_SECOND = 200 << 20;

  /// Stands for the VM's current state in the tree.
  private static final VmSnapshot HERE =
      new VmSnapshot(
          "",
          Instant.EPOCH,
          null,
          null,
          0,
          List.of(),
          null,
          null,
          null,
          false,
          List.of(),
          List.of(),
          null,
          null,
          Map.of());

  private VmText() {}

  /// A VM that was made known.
  static List<String> added(Vm vm) {
    List<String> lines = new ArrayList<>(lines(vm));
    if (vm.problem() != null) {
      lines.add("  it is registered despite this problem");
    }
    return lines;
  }

  static List<String> lines(Vm vm) {
    Table facts = new Table(Column.left(""), Column.left(""));
    if (vm.id() != null) {
      facts.row("id", vm.id().toString());
    }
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
    if (Boolean.TRUE.equals(vm.direct())) {
      facts.row("disks", "stay in place, and are backed up directly");
    } else if (Boolean.TRUE.equals(vm.mirrored())) {
      facts.row("disks", "stay in place; the pool has read-only mirrors");
    }
    if (vm.status() == VmStatus.WAITING) {
      facts.row("waits for", "its memory: varve vm resume " + vm.name());
    }
    if (vm.status() == VmStatus.SAVED) {
      facts.row("saved", "its next start restores a managed save");
    }
    if (!vm.disks().isEmpty() && vm.snapshots().isEmpty() && vm.direct() == null) {
      facts.row("snapshots", "none");
    }
    List<String> lines = new ArrayList<>();
    lines.add("vm %s: %s".formatted(vm.name(), Enums.word(vm.status())));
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

  /// One line for each way in which a new definition differs from its original.
  static List<String> changes(List<DefinitionChange> changes) {
    return changes.stream().flatMap(each -> change(Enums.word(each.kind()), each)).toList();
  }

  /// Like [#changes], for a preview.
  static List<String> plannedChanges(List<DefinitionChange> changes) {
    return changes.stream()
        .flatMap(each ->
            change(
                switch (each.kind()) {
                  case CHANGED -> "would change";
                  case DROPPED -> "would drop";
                  case UNCHECKED -> "unchecked";
                },
                each))
        .toList();
  }

  /// A withheld item follows in full.
  private static Stream<String> change(String verb, DefinitionChange change) {
    return Stream.concat(
        Stream.of("  %s %s: %s".formatted(verb, change.item(), change.detail())),
        Stream.ofNullable(change.withheld())
            .filter(item -> !item.xml().isEmpty())
            .map(item -> "    " + item.xml()));
  }

  /// One line for each writable disk that an operation leaves out.
  static List<String> excluded(String what, List<ExcludedDisk> disks) {
    return disks.stream()
        .filter(ExcludedDisk::writable)
        .map(disk ->
            "  "
                + what
                + ": "
                + (disk.device() == null
                    ? disk.source()
                    : disk.device() + " (" + disk.source() + ")"))
        .toList();
  }

  /// Lines for devices that name a frozen layer, as after a start with an old path.
  static List<String> oldPaths(Vm vm, List<String> devices) {
    boolean definitionOnly =
        VmAddresses.isLibvirt(vm.address())
            && vm.status() != VmStatus.RUNNING
            && vm.status() != VmStatus.PAUSED;
    List<String> lines = new ArrayList<>();
    for (String device : devices) {
      if (definitionOnly) {
        lines.add(
            "  %s does not name the active layer of a disk: run varve doctor".formatted(device));
      } else {
        lines.add(
            "  %s has a snapshot open: the VM was started with an old path.".formatted(device));
        lines.add(
            "    Shut it down, and start it with the file that 'varve disk path DISK' prints.");
      }
    }
    return lines;
  }

  static Table disks(Vm vm) {
    Table table = new Table(Column.left("DEVICE"), Column.left("DISK"), Column.left("FILE"));
    for (VmDisk disk : vm.disks()) {
      if (vm.direct() == null) {
        table.row(or(disk.device(), "-"), or(disk.disk(), "-"), disk.file());
      } else if (disk.device() != null) {
        // Without a domain, the only file is that of the record.
        table.row(disk.device(), "-", disk.file());
      }
    }
    for (ExcludedDisk disk : vm.excluded()) {
      if (vm.disks().stream().noneMatch(listed -> Objects.equals(listed.device(), disk.device()))) {
        table.row(or(disk.device(), ""), "-", disk.source());
      }
    }
    return table;
  }

  private static String or(@Nullable String text, String otherwise) {
    return text == null || text.isEmpty() ? otherwise : text;
  }

  /// A snapshot of a VM.
  static List<String> taken(TakenVmSnapshot taken) {
    List<String> lines = new ArrayList<>();
    lines.add(
        taken.snapshots().isEmpty()
            ? "%s@%s: backed up".formatted(taken.vm(), taken.name())
            : "%s@%s: atomic %ssnapshot of %s%s"
                .formatted(
                    taken.vm(),
                    taken.name(),
                    taken.snapshots().stream()
                            .anyMatch(each -> each.snapshot().kind() == KindOfSnapshot.COMPUTE)
                        ? "compute "
                        : "",
                    Count.of(taken.snapshots().size(), "disk"),
                    // libvirt does not report how long a switch took.
                    taken.reached() == Consistency.OFF || taken.pauseMicros() == 0
                        ? ""
                        : "; guest paused for "
                            + Elapsed.human(Duration.of(taken.pauseMicros(), ChronoUnit.MICROS))));
    lines.add("  " + consistency(taken.asked(), taken.reached()));
    lines.addAll(excluded("not in the snapshot", taken.excluded()));
    String level = taken.snapshots().isEmpty() ? "  " : "  warning: ";
    taken.troubles().forEach(trouble -> lines.add(level + trouble));
    for (TakenSnapshot disk :
        taken.mirrored() == null ? taken.snapshots() : List.<TakenSnapshot>of()) {
      PoolKind kind =
          disk.snapshot().kind() == KindOfSnapshot.STORAGE ? PoolKind.VIRTUAL : PoolKind.EXTERNAL;
      lines.addAll(NewFile.lines(disk.snapshot().disk(), kind, disk.diskFile()));
    }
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

  /// The states that a VM can go back to: those that only its destinations have, and then its own
  /// as a tree that ends in "you are here".
  static List<String> snapshots(Session session, VmDetails details, List<TimelineState> timeline) {
    Vm vm = details.vm();
    if (vm.snapshots().isEmpty() && timeline.isEmpty()) {
      return List.of();
    }
    Table table =
        new Table(
            Column.left("SNAPSHOT"),
            Column.left("TAKEN"),
            Column.left("STATE"),
            Column.right("MEMORY"),
            Column.right("ON HOST"),
            Column.right("IF DELETED"),
            Column.left("RESTORE WITH"));
    Function<Instant, String> time = times(session, vm, timeline);
    Map<String, VmSnapshotSpace> space = new HashMap<>();
    details.snapshotSpace().forEach(each -> space.put(each.name(), each));
    boolean mirrored = Boolean.TRUE.equals(vm.mirrored());
    Map<String, String> ownPlaces = new HashMap<>();
    List<String> places = new ArrayList<>();
    for (TimelineState state : timeline) {
      String stored = TimelineText.places(state, mirrored ? "the mirrors" : "the VM");
      if (state.local()) {
        ownPlaces.put(state.name(), stored);
      } else {
        table.row(
            "@" + state.selector(),
            time.apply(state.taken()),
            state.selector().equals(state.name()) ? "-" : "was @" + state.name(),
            "-",
            "-",
            "-",
            "vm revert");
        places.add(stored);
      }
    }
    for (TreeLines.Line<VmSnapshot> line : tree(vm, session.unicode())) {
      row(session, table, line, time, space.get(line.node().name()), way(details, line.node()));
      places.add(ownPlaces.getOrDefault(line.node().name(), ""));
    }
    if (timeline.stream().anyMatch(state -> !state.destinations().isEmpty())) {
      table = table.withColumn("STORED IN", places).spare("MEMORY", "RESTORE WITH", "ON HOST");
    } else {
      table.spare("MEMORY", "ON HOST");
    }
    List<String> lines = new ArrayList<>(session.table(table, "  "));
    lines.addAll(differences(vm, VmSnapshot::excludedDisks, "is not part of"));
    lines.addAll(differences(vm, VmSnapshot::detachedDisks, "is no longer attached, but part of"));
    return lines;
  }

  private static Function<Instant, String> times(
      Session session, Vm vm, List<TimelineState> timeline) {
    return Times.ofStates(
        session,
        Stream.concat(
                vm.snapshots().stream().map(VmSnapshot::created),
                timeline.stream().filter(state -> !state.local()).map(TimelineState::taken))
            .toList());
  }

  /// One line for each disk, however many snapshots it concerns.
  private static List<String> differences(
      Vm vm, Function<VmSnapshot, List<String>> disks, String relation) {
    Map<String, List<String>> snapshots = new LinkedHashMap<>();
    for (VmSnapshot snapshot : vm.snapshots()) {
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

  static List<TreeLines.Line<VmSnapshot>> tree(Vm vm, boolean unicode) {
    Map<String, List<VmSnapshot>> above = new HashMap<>();
    for (VmSnapshot state : vm.snapshots()) {
      above.computeIfAbsent(or(state.parent(), ""), _ -> new ArrayList<>()).add(state);
    }
    List<VmSnapshot> roots = new ArrayList<>(above.getOrDefault("", List.of()));
    if (vm.snapshots().stream().noneMatch(VmSnapshot::current)) {
      roots.add(HERE);
    }
    return new TreeLines(unicode).of(roots, state -> above(state, above));
  }

  /// The VM itself comes after the states that stand on the same.
  private static List<VmSnapshot> above(VmSnapshot state, Map<String, List<VmSnapshot>> above) {
    List<VmSnapshot> next = new ArrayList<>();
    if (state != HERE && state.problem() == null) {
      next.addAll(above.getOrDefault(state.name(), List.of()));
    }
    if (state.current()) {
      next.add(HERE);
    }
    return next;
  }

  private static void row(
      Session session,
      Table table,
      TreeLines.Line<VmSnapshot> line,
      Function<Instant, String> time,
      @Nullable VmSnapshotSpace space,
      String way) {
    VmSnapshot state = line.node();
    if (state == HERE) {
      table.row(
          line.marks() + (session.unicode() ? "● " : "* ") + "you are here",
          "",
          "",
          "",
          "",
          "",
          "");
      return;
    }
    table.row(
        line.marks() + "@" + state.name(),
        time.apply(state.created()),
        what(state.reached())
            + (state.asked() == state.reached() ? "" : " (requested: " + what(state.asked()) + ")")
            + group(state),
        state.memoryBytes() == 0 ? "-" : session.size(state.memoryBytes()),
        space == null ? "-" : session.size(space.allocatedBytes()),
        space == null ? "-" : SpaceText.orDash(session, space.freedIfDeletedBytes()),
        state.problem() != null ? "! " + state.problem() : way);
  }

  private static String way(VmDetails details, VmSnapshot state) {
    if (Boolean.TRUE.equals(details.vm().mirrored())) {
      return "vm revert";
    }
    // The revert to a compute snapshot itself restores the memory.
    boolean resumable =
        !details.externalStorage()
            && details.resumableSnapshots().contains(state.name())
            && state.kind() != KindOfSnapshot.COMPUTE;
    return resumable ? "vm revert, then vm resume or a boot" : "vm revert";
  }

  /// The consistency of the VM snapshot that a disk's snapshot belongs to.
  static String state(VmSnapshot snapshot) {
    return consistency(
            Objects.requireNonNull(snapshot.asked()), Objects.requireNonNull(snapshot.reached()))
        + group(snapshot);
  }

  private static String group(VmSnapshot snapshot) {
    return snapshot.group() == null
        ? ""
        : "; group " + String.join(",", new TreeSet<>(snapshot.group()));
  }

  /// Announces that a guest will be paused while this much memory is copied, if any is.
  static void announcePause(Session session, String vm, long bytes) {
    if (bytes > 0) {
      session.note(pause(vm, session.size(bytes), bytes));
    }
  }

  static String pause(String vm, String size, long bytes) {
    return "the guest of %s is paused while its memory is copied: at most %s, about %s at 200 MiB/s"
        .formatted(vm, size, Elapsed.human(Duration.ofMillis(bytes * 1000 / BYTES_PER_SECOND)));
  }
}
