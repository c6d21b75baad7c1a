// SPDX-License-Identifier: Apache-2.0
package io.varve.cli.command;

import io.varve.cli.UsageException;
import io.varve.cli.text.Elapsed;
import io.varve.cli.text.Table;
import io.varve.cli.text.Table.Column;
import io.varve.cli.text.Words;
import io.varve.engine.DiskAddress;
import io.varve.engine.VarveException;
import io.varve.engine.model.Count;
import io.varve.engine.model.DiskView;
import io.varve.engine.model.HoldView;
import io.varve.engine.model.SnapshotKind;
import io.varve.engine.model.SnapshotKindChoice;
import io.varve.engine.model.SnapshotRemark;
import io.varve.engine.model.SnapshotTree;
import io.varve.engine.model.SnapshotView;
import io.varve.engine.model.SpaceAccount;
import io.varve.engine.model.VmSnapshotView;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Set;
import java.util.UUID;
import org.jspecify.annotations.Nullable;
import picocli.CommandLine.Command;
import picocli.CommandLine.Mixin;
import picocli.CommandLine.Option;
import picocli.CommandLine.Parameters;

/// `varve snapshot`: states of a disk, kept by name.
@Command(
    name = "snapshot",
    aliases = "snap",
    description = {
      "Manages snapshots of single disks. DISK@NAME is a saved state that you can revert to",
      "or clone. It is not a backup: it is stored with the disk and is lost with it.",
      "",
      "A storage snapshot (an external snapshot, in libvirt's terms) is a file of its own, and",
      "the default on virtual storage (a directory that Varve manages). A compute snapshot (an",
      "internal snapshot) is inside the image, and the only kind on external storage.",
    },
    subcommands = {
      SnapshotGroup.Create.class,
      SnapshotGroup.ListAll.class,
      SnapshotGroup.Show.class,
      SnapshotFind.class,
      SnapshotFiles.class,
      DiffAction.class,
      SnapshotGroup.Revert.class,
      SnapshotLabels.Hold.class,
      SnapshotLabels.Release.class,
      SnapshotLabels.Rename.class,
      Remarks.Set.class,
      SnapshotDelete.class,
      UndeleteAction.class,
    },
    footerHeading = "%nExamples:%n",
    footer = {"  varve snapshot create shop@before", "  varve snapshot revert shop@before"})
final class SnapshotGroup {
  /// Reads `DISK@NAME`, or `DISK NAME`, as different tools have taught people.
  static DiskAddress address(String first, @Nullable String second) {
    if (second == null) {
      return DiskAddress.parseSnapshot(first);
    }
    if (first.contains("@")) {
      throw new UsageException(
          "'%s' and '%s' both name a snapshot".formatted(first, second), "give DISK@NAME once");
    }
    return DiskAddress.parseDisk(first).at(second);
  }

  /// Takes a snapshot.
  @Command(
      name = "create",
      aliases = "take",
      description = {
        "Takes a snapshot of a disk. It copies no data. On virtual storage, the active layer is",
        "frozen and later writes go to a new file (redirect-on-write). On external storage,",
        "the snapshot is stored inside the image (copy-on-write). 'varve io DISK --probe'",
        "measures the cost of later writes.",
        "",
        "A VM may be running on the disk if Varve can reach it ('varve vm add'). Any other",
        "program must close the disk first. 'varve vm snapshot' takes all disks of a VM",
        "atomically.",
      },
      footerHeading = "%nExamples:%n",
      footer = {
        "  varve snapshot create shop@before-upgrade",
        "  varve snapshot create shop@try --expires 72h -m 'new kernel'",
        "  varve snapshot create san/db@monday --kind compute",
      })
  static final class Create extends Action {
    @Parameters(index = "0", paramLabel = "DISK@NAME")
    String snapshot = "";

    @Parameters(index = "1", arity = "0..1", hidden = true)
    @Nullable String name;

    @Option(
        names = "--kind",
        paramLabel = "KIND",
        defaultValue = "auto",
        description = "auto (chosen by the pool), storage or compute (default: auto)")
    SnapshotKindChoice kind = SnapshotKindChoice.AUTO;

    @Mixin Remarks.Given remark = new Remarks.Given();

    @Override
    void run(Session session) {
      DiskAddress address = address(snapshot, name);
      remark.check(session);
      long start = System.nanoTime();
      SnapshotView made =
          session
              .varve()
              .snapshots()
              .create(address.diskOnly(), String.valueOf(address.snapshot()), kind);
      Duration time = Elapsed.since(start);
      remark.note(session, List.of(address));
      if (session.json()) {
        Path file = NewFile.of(session, List.of(made.disk())).getFirst();
        session.answer(Shapes.taken(made, file));
        return;
      }
      DiskView disk = session.varve().disks().show(DiskAddress.parseDisk(made.disk()));
      List<String> lines = new ArrayList<>();
      lines.add(
          "%s@%s: %s snapshot in %s; index %s, data copied 0 B"
              .formatted(
                  made.disk(),
                  made.name(),
                  Shapes.word(made.kind()),
                  Elapsed.human(time),
                  session.size(made.space().indexBytes())));
      lines.addAll(NewFile.lines(disk));
      session.answer(Shapes.taken(made, disk.file()), lines);
      VmDepth.noteAfter(session, address, disk);
    }
  }

  /// Lists snapshots as trees.
  @Command(
      name = "list",
      aliases = {"ls", "tree"},
      description = {
        "Shows the snapshot tree of a disk, or of all disks that have snapshots. The tree",
        "includes clones and the current position of the disk.",
        "",
        "DATA is the guest data in the layer, INDEX the size of its tables, and ON HOST the",
        "space that it uses (for a compute snapshot, the space that only it uses). With",
        "--space, EXCLUSIVE is the data that nothing else reads, and IF DELETED the space",
        "freed by deleting only that node.",
        "",
        "-H prints one line per node: disk, name, parent, kind, role, time, data, index, host,",
        "referenced, exclusive, freed if deleted.",
      },
      footerHeading = "%nExamples:%n",
      footer = {
        "  varve snapshot list shop",
        "  varve snapshot list -H -p shop | cut -f2,7",
        "  varve snapshot list --deleted",
      })
  static final class ListAll extends Action {
    @Parameters(
        arity = "0..1",
        paramLabel = "POOL|DISK",
        description = "list only the snapshots of these; * and ? are wildcards")
    @Nullable String disk;

    @Option(
        names = "--space",
        description = "also show exclusive data, and the space that each delete would free")
    boolean space;

    @Option(names = "--deleted", description = "list recoverable deleted snapshots instead")
    boolean deleted;

    @Option(names = "--all-clones", description = "list every clone instead of their number")
    boolean allClones;

    /// Null where a pool has the name, and no disk.
    private static @Nullable SnapshotTree ofDisk(Session session, Filter filter, String disk) {
      try {
        return session.varve().snapshots().tree(DiskAddress.parseDisk(disk), true);
      } catch (VarveException e) {
        if (filter.isPool(session.varve())) {
          return null;
        }
        throw e;
      }
    }

    @Override
    void run(Session session) {
      if (deleted) {
        UndeleteAction.list(session, disk == null ? null : DiskAddress.parseDisk(disk));
        return;
      }
      List<SnapshotTree> trees = new ArrayList<>();
      Filter filter = new Filter(disk);
      SnapshotTree one = disk == null || filter.isPattern() ? null : ofDisk(session, filter, disk);
      if (one != null) {
        trees.add(one);
      } else {
        for (DiskView each : filter.disks(session.varve())) {
          if (each.snapshots() > 0) {
            DiskAddress address = DiskAddress.disk(each.pool(), each.name());
            trees.add(session.varve().snapshots().tree(address, true));
          }
        }
      }
      List<String> lines = new ArrayList<>();
      List<Shapes.Shape> shapes = new ArrayList<>();
      for (SnapshotTree tree : trees) {
        DiskView top = tree.disk();
        Accounts accounts =
            space || session.script() || session.json()
                ? Accounts.ofFamily(session, DiskAddress.disk(top.pool(), top.name()))
                : Accounts.NONE;
        TreeText text = new TreeText(session, allClones, accounts);
        shapes.add(Shapes.tree(tree, accounts));
        if (session.script()) {
          lines.addAll(text.forScripts(tree));
        } else {
          lines.addAll(lines.isEmpty() ? List.of() : List.of(""));
          lines.addAll(text.forPeople(tree));
        }
      }
      if (trees.isEmpty() && !session.script()) {
        lines.add(filter.nothing("no snapshots yet: varve snapshot create DISK@NAME"));
      }
      session.answer(Shapes.list("trees", shapes), lines);
    }
  }

  /// Shows one snapshot.
  @Command(
      name = "show",
      description = {
        "Shows the details of a snapshot. They include its kind, time, file, dependents, shared",
        "and exclusive data, and the space that deleting it would free.",
      },
      footerHeading = "%nExample:%n",
      footer = "  varve snapshot show shop@clean")
  static final class Show extends Action {
    @Parameters(index = "0", paramLabel = "DISK@NAME")
    String snapshot = "";

    @Parameters(index = "1", arity = "0..1", hidden = true)
    @Nullable String name;

    @Override
    void run(Session session) {
      DiskAddress address = address(snapshot, name);
      SnapshotView view = session.varve().snapshots().show(address);
      SpaceAccount account = Accounts.of(session, address.diskOnly().at(view.name()));
      HoldView hold = SnapshotLabels.of(session, view);
      SnapshotRemark remark = Remarks.of(session, view);
      VmSnapshotView state = session.varve().vms().stateOf(address).orElse(null);
      session.answer(
          Shapes.snapshot(view)
              .with("state", state == null ? null : Shapes.vmState(state))
              .with("account", Accounts.shape(account))
              .with("hold", hold == null ? null : SnapshotLabels.shape(hold))
              .with("remark", Remarks.shape(remark)),
          lines(session, view, state, account, new FoundSnapshot(view, null, remark, hold)));
    }

    private static List<String> lines(
        Session session,
        SnapshotView view,
        @Nullable VmSnapshotView state,
        @Nullable SpaceAccount account,
        FoundSnapshot found) {
      HoldView hold = found.hold();
      Table facts = new Table(Column.left(""), Column.left(""));
      facts.row("kind", Shapes.word(view.kind()) + (view.automatic() ? ", taken by Varve" : ""));
      facts.row("taken", session.time(view.created()));
      if (state != null) {
        facts.row("state", VmText.state(state));
      }
      facts.row(
          "parent",
          !view.parentKnown() ? "not recorded" : view.parent() == null ? "-" : view.parent());
      facts.row("size", view.size() < 0 ? "-" : session.size(view.size()));
      facts.row("file", view.file());
      if (view.kind() == SnapshotKind.STORAGE && view.size() >= 0) {
        ChangedSnapshot.line(session, view.file(), view.disk().replaceFirst("/.*", ""))
            .ifPresent(line -> facts.row("problem", line));
      }
      if (view.internalId() != null) {
        facts.row("id in file", view.internalId());
      }
      facts.row("space", SpaceText.line(session, view.space()));
      Accounts.facts(session, facts, account);
      if (hold != null) {
        facts.row("held", SnapshotLabels.line(session, hold));
      }
      if (!found.remark().equals(SnapshotRemark.NONE)) {
        facts.row(
            "notes", Remarks.line(session, new FoundSnapshot(view, null, found.remark(), null)));
      }
      facts.row("backs", Count.of(view.children(), "layer"));
      facts.row("clones", view.clones().isEmpty() ? "none" : Words.names(view.clones()));
      List<String> lines = new ArrayList<>();
      lines.add(
          "snapshot %s@%s%s"
              .formatted(view.disk(), view.name(), view.current() ? "  (you are here)" : ""));
      lines.addAll(session.table(facts, "  "));
      return lines;
    }
  }

  /// Goes back to a snapshot.
  @Command(
      name = "revert",
      aliases = "rollback",
      description = {
        "Reverts a disk to a snapshot. All other snapshots are kept, including newer ones.",
        "Changes since the last snapshot are lost, unless --keep-as saves them or the pool has",
        "a grace period ('varve pool set').",
        "",
        "Stop the VM first, or use 'varve vm revert'.",
      },
      footerHeading = "%nExamples:%n",
      footer = {
        "  varve snapshot revert shop@clean",
        "  varve snapshot revert shop@clean --keep-as broken --yes",
      })
  static final class Revert extends Action {
    @Parameters(index = "0", paramLabel = "DISK@NAME")
    String snapshot = "";

    @Parameters(index = "1", arity = "0..1", hidden = true)
    @Nullable String name;

    @Option(
        names = "--keep-as",
        paramLabel = "NAME",
        description = "first save the current state as a snapshot with this name")
    @Nullable String keepAs;

    @Option(
        names = {"--background", "--no-wait"},
        description = "queue merges for 'varve job run' and return")
    boolean background;

    @Override
    void run(Session session) throws Exception {
      DiskAddress address = address(snapshot, name);
      // What a killed program left decides whether there is something to ask.
      session.varve().disks().finish(address.diskOnly());
      DiskView before = session.varve().disks().show(address.diskOnly());
      SnapshotView target = session.varve().snapshots().show(address);
      LeftBehind left = LeftBehind.of(session, List.of(before));
      if (keepAs == null && before.changedSince()) {
        session.varve().disks().requireUnused(address);
        if (!session.confirmed(question(before, String.valueOf(address.snapshot()), left))) {
          return;
        }
      }
      long start = System.nanoTime();
      Set<UUID> known = LeftJobs.before(session, before.pool());
      DiskView after = session.varve().snapshots().revert(address, keepAs);
      List<String> lines = new ArrayList<>();
      if (keepAs != null) {
        lines.add("%s@%s: saved the previous state".formatted(after.address(), keepAs));
      }
      lines.add(
          "%s: reverted to @%s in %s"
              .formatted(after.address(), address.snapshot(), Elapsed.human(Elapsed.since(start))));
      lines.addAll(NewFile.lines(after));
      if (target.kind() == SnapshotKind.STORAGE) {
        ChangedSnapshot.line(session, target.file(), after.pool())
            .ifPresent(line -> lines.add("  note: @" + target.name() + " was " + line));
      }
      lines.addAll(left.lines());
      List<UUID> jobs = LeftJobs.since(session, after.pool(), known);
      session.answer(Shapes.disk(after).with("jobs", Shapes.ids(jobs)), lines);
      session.also(LeftJobs.lines(session, LeftJobs.run(session, jobs, background)));
    }

    private static String question(DiskView disk, String to, LeftBehind left) {
      return "Reverts %s to @%s. What was written since %s %s."
          .formatted(
              disk.address(),
              to,
              disk.parent() == null ? "it was created" : "@" + disk.parent(),
              left.fate());
    }
  }
}
