// SPDX-License-Identifier: Apache-2.0
package io.varve.cli.command;

import io.varve.api.disk.ChainStatus;
import io.varve.api.disk.Disk;
import io.varve.api.disk.DiskOperations;
import io.varve.api.disk.ShowChain;
import io.varve.api.snapshot.CreateSnapshot;
import io.varve.api.snapshot.DiskTree;
import io.varve.api.snapshot.DiskTreeList;
import io.varve.api.snapshot.ListSnapshotTrees;
import io.varve.api.snapshot.Remark;
import io.varve.api.snapshot.RequestedKind;
import io.varve.api.snapshot.RevertDisk;
import io.varve.api.snapshot.RevertPreview;
import io.varve.api.snapshot.RevertedDisk;
import io.varve.api.snapshot.Snapshot;
import io.varve.api.snapshot.SnapshotDetails;
import io.varve.api.snapshot.SnapshotOperations;
import io.varve.api.snapshot.SnapshotRequest;
import io.varve.api.snapshot.TakenSnapshot;
import io.varve.cli.UsageException;
import io.varve.cli.text.Elapsed;
import io.varve.cli.text.Table;
import io.varve.cli.text.Table.Column;
import io.varve.cli.text.Words;
import io.varve.engine.DiskAddress;
import io.varve.engine.text.Count;
import io.varve.image.words.ShellWord;
import io.varve.ops.Addresses;
import io.varve.ops.Enums;
import java.util.ArrayList;
import java.util.List;
import java.util.Objects;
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
      "For revert, hold, release, rename, set, delete and undelete, VM@NAME is the VM's snapshot",
      "with all its disks, even if a disk has the VM's name. POOL/DISK@NAME is always one disk.",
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
      SnapshotLabels.PlaceHold.class,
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

  /// The snapshot's name in an address that [#address] returned.
  static String nameOf(DiskAddress snapshot) {
    return Objects.requireNonNull(snapshot.snapshot());
  }

  /// Names a changed snapshot. The result has only the first disk of a VM's snapshot, so an address
  /// that was given without a pool is shown that way.
  static String label(DiskAddress given, Snapshot changed) {
    return given.pool() == null ? given.disk() + "@" + changed.name() : changed.address();
  }

  static SnapshotRequest request(DiskAddress snapshot) {
    return new SnapshotRequest(snapshot.pool(), snapshot.disk(), nameOf(snapshot));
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
    RequestedKind kind = RequestedKind.AUTO;

    @Mixin Remarks.Given remark = new Remarks.Given();

    @Override
    void run(Session session) {
      DiskAddress address = address(snapshot, name);
      TakenSnapshot taken =
          session.call(
              SnapshotOperations.CREATE,
              new CreateSnapshot(
                  address.pool(),
                  address.disk(),
                  nameOf(address),
                  kind,
                  remark.text,
                  Times.future(session, remark.expires)));
      if (session.json()) {
        session.answer(taken);
        return;
      }
      Snapshot made = taken.snapshot();
      ChainStatus chain =
          session.call(
              DiskOperations.SHOW_CHAIN,
              new ShowChain(address.pool(), address.disk(), made.name(), false));
      List<String> lines = new ArrayList<>();
      lines.add(
          "%s: %s snapshot in %s; index %s, data copied 0 B"
              .formatted(
                  made.address(),
                  Enums.word(made.kind()),
                  Elapsed.ofMicros(Objects.requireNonNull(taken.durationMicros())),
                  session.size(made.space().indexBytes())));
      lines.addAll(Remarks.expiry(session, taken));
      lines.addAll(NewFile.lines(made.disk(), chain.poolKind(), taken.diskFile()));
      session.answer(taken, lines);
      VmDepth.note(session, chain);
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

    @Override
    void run(Session session) {
      if (deleted) {
        UndeleteAction.list(session, disk == null ? null : DiskAddress.parseDisk(disk));
        return;
      }
      boolean withAccounts = space || session.script() || session.json();
      if (withAccounts) {
        session.looking("reading the indexes");
      }
      DiskTreeList list =
          session.call(
              SnapshotOperations.LIST_TREES,
              new ListSnapshotTrees(disk, !withAccounts, null, null));
      TreeText text = new TreeText(session, allClones, space);
      List<String> lines = new ArrayList<>();
      for (DiskTree tree : session.json() ? List.<DiskTree>of() : list.trees()) {
        if (session.script()) {
          lines.addAll(text.forScripts(tree));
        } else {
          lines.addAll(lines.isEmpty() ? List.of() : List.of(""));
          lines.addAll(text.forPeople(tree));
        }
      }
      if (list.trees().isEmpty() && !session.script()) {
        lines.add(
            disk == null
                ? "no snapshots yet: varve snapshot create DISK@NAME"
                : "nothing matches '" + disk + "'");
      }
      session.answer(list, lines);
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
      session.looking("reading the index of " + address);
      SnapshotDetails details = session.call(SnapshotOperations.SHOW, request(address));
      Snapshot shown = details.snapshot();
      List<String> lines = new ArrayList<>();
      lines.add("snapshot " + shown.address() + (shown.current() ? "  (you are here)" : ""));
      lines.addAll(session.table(facts(session, details), "  "));
      session.answer(details, lines);
    }

    private static Table facts(Session session, SnapshotDetails details) {
      Snapshot shown = details.snapshot();
      Table facts = new Table(Column.left(""), Column.left(""));
      facts.row("kind", Enums.word(shown.kind()) + (shown.automatic() ? ", taken by Varve" : ""));
      facts.row("taken", Times.precise(session, shown.created()));
      if (details.state() != null) {
        facts.row("state", VmText.state(details.state()));
      }
      facts.row(
          "parent",
          shown.parentKnown() ? Objects.requireNonNullElse(shown.parent(), "-") : "not recorded");
      facts.row("size", shown.size() < 0 ? "-" : session.size(shown.size()));
      facts.row("file", shown.file());
      if (details.written() != null) {
        facts.row(
            "problem",
            ChangedSnapshot.line(session, details.written(), Addresses.pool(shown.disk())));
      }
      if (shown.internalId() != null) {
        facts.row("id in file", shown.internalId());
      }
      facts.row("space", SpaceText.line(session, shown.space()));
      SpaceText.facts(session, facts, details.account());
      if (details.hold() != null) {
        facts.row("held", SnapshotLabels.line(session, details.hold()));
      }
      if (!details.remark().equals(Remark.NONE)) {
        facts.row("notes", Remarks.line(session, details.remark(), false, shown.clones()));
      }
      facts.row("backs", Count.of(shown.children(), "layer"));
      facts.row("clones", shown.clones().isEmpty() ? "none" : Words.names(shown.clones()));
      return facts;
    }
  }

  /// Goes back to a snapshot.
  @Command(
      name = "revert",
      aliases = "rollback",
      description = {
        "Reverts a disk to a snapshot. All other snapshots are kept, including newer ones.",
        "Changes since the last snapshot are kept for 24 hours, and the output has the command"
            + " that",
        "undoes the revert. It says so if they cannot be kept, as on a full file system.",
        "",
        "VM@NAME reverts the whole VM, as 'varve vm revert' does, and POOL/DISK@NAME one disk.",
        "Stop the VM first, or use 'varve vm revert VM@NAME --restart'.",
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

    @Mixin RevertText.Keeping keeping = new RevertText.Keeping();

    @Option(
        names = {"--background", "--no-wait"},
        description = "queue merges for 'varve job run' and return")
    boolean background;

    @Override
    void run(Session session) throws Exception {
      keeping.check();
      String keepAs = keeping.keepAs;
      DiskAddress address = address(snapshot, name);
      RevertDisk request =
          new RevertDisk(
              address.pool(),
              address.disk(),
              nameOf(address),
              keepAs,
              keeping.discard,
              session.queuesJobs(background));
      if (keepAs == null && session.asks()) {
        RevertPreview preview = session.call(SnapshotOperations.PREVIEW_REVERT, request);
        if (preview.discardsChanges() && !session.confirmed(question(preview))) {
          return;
        }
      }
      RevertedDisk reverted = session.call(SnapshotOperations.REVERT, request);
      Disk disk = reverted.disk();
      String subject = Objects.requireNonNullElse(reverted.vm(), disk.address());
      List<String> lines = new ArrayList<>();
      if (keepAs != null) {
        lines.add("%s@%s: saved the previous state".formatted(subject, keepAs));
      }
      lines.add(
          "%s: reverted to @%s in %s"
              .formatted(subject, request.snapshot(), Elapsed.ofMicros(reverted.durationMicros())));
      if (reverted.vm() == null) {
        lines.addAll(NewFile.lines(disk));
      } else {
        lines.add("  its disks and their present files: varve vm show " + ShellWord.of(subject));
      }
      if (reverted.snapshotWritten() != null) {
        lines.add(
            "  note: @%s was %s"
                .formatted(
                    request.snapshot(),
                    ChangedSnapshot.line(session, reverted.snapshotWritten(), disk.pool())));
      }
      if (reverted.undoSnapshot() != null) {
        lines.add(
            RevertText.undo(
                session,
                reverted.recoverable(),
                "varve snapshot revert " + ShellWord.of(subject + "@" + reverted.undoSnapshot())));
      }
      session.answer(reverted, lines);
      JobText.finish(session, reverted.jobResults(), background);
    }

    private static String question(RevertPreview preview) {
      return "Reverts %s to @%s. What was written since %s %s.%s"
          .formatted(
              preview.disk(),
              preview.snapshot(),
              preview.since() == null ? "it was created" : "@" + preview.since(),
              RevertText.fate(preview.recoverableSeconds(), preview.undoProblem()),
              PreviewText.sentences(
                  preview.vms().stream().map("the disk belongs to VM '%s'"::formatted).toList()));
    }
  }
}
