// SPDX-License-Identifier: Apache-2.0
package io.varve.cli.command;

import io.varve.api.disk.DeletionPreview;
import io.varve.api.snapshot.DeleteSnapshots;
import io.varve.api.snapshot.SelectionPreview;
import io.varve.api.snapshot.SnapshotOperations;
import io.varve.api.snapshot.SnapshotSelection;
import io.varve.cli.text.Words;
import io.varve.engine.DiskAddress;
import io.varve.engine.text.Count;
import java.util.List;
import java.util.Map;
import picocli.CommandLine.Command;
import picocli.CommandLine.Mixin;
import picocli.CommandLine.Parameters;

/// `varve snapshot delete`.
@Command(
    name = "delete",
    aliases = "rm",
    description = {
      "Deletes snapshots, in any order. VM@NAME deletes a VM's snapshot from all its disks, and"
          + " POOL/DISK@NAME from one.",
      "A delete breaks an outside overlay on the snapshot, unless Varve finds it in a"
          + " libvirt domain. Protect such a snapshot with 'varve snapshot hold'.",
    },
    footer = {
      "  varve snapshot delete shop@clean --dry-run",
      "  varve snapshot delete shop@monday..friday       # all from monday up to friday",
      "  varve snapshot delete shop@a shop@c --yes --background",
      "  varve snapshot delete shop@clean --grace 24h",
      "  varve snapshot delete main --older-than 30d --dry-run",
      "  varve snapshot delete shop --keep 5              # all but the last 5",
      "  varve snapshot delete 'shop@test-*'",
    })
@OptionGroup(
    title = "Common options",
    options = {"--dry-run", "--grace", "--background"})
@OptionGroup(
    title = "Select several snapshots",
    options = {"--older-than", "--keep"},
    text = "Both skip snapshots that are held or have clones.")
@OptionGroup(
    title = "What happens to the data",
    text =
        "The names disappear at once. A storage snapshot without children is removed with"
            + " its file. With one child, a job merges the two layers in the direction that"
            + " moves less data; if a running VM prevents that, the job waits. With several"
            + " children, the file is kept until only one remains. A compute snapshot frees its"
            + " clusters inside the image, and punches holes if the storage supports it. A"
            + " storage snapshot that 'varve snapshot undelete' can recover keeps its space.")
final class SnapshotDelete extends Action {
  @Parameters(
      arity = "1..*",
      paramLabel = "DISK@NAME",
      description = "or DISK@FROM..TO, or a pattern; DISK, VM or POOL with --keep")
  List<String> snapshots = List.of();

  @Mixin DeleteChoice how = new DeleteChoice();

  @Mixin SnapshotChoice choice = new SnapshotChoice();

  /// `DISK@NAME`, or `DISK NAME`, as different tools have taught people.
  private List<DiskAddress> addresses() {
    if (snapshots.size() == 2 && !snapshots.getFirst().contains("@")) {
      return List.of(SnapshotGroup.address(snapshots.getFirst(), snapshots.getLast()));
    }
    return snapshots.stream().map(DiskAddress::parseSnapshot).toList();
  }

  @Override
  void run(Session session) throws Exception {
    List<String> selected;
    if (choice.isFor(snapshots)) {
      SnapshotSelection selection = choice.select(session, snapshots);
      selected = selection.snapshots();
      if (selected.isEmpty()) {
        session.answer(
            Map.of(how.dryRun ? "previews" : "deletions", List.of()),
            selection.skipped().isEmpty() ? "no snapshot matches" : "no other snapshot matches");
        return;
      }
    } else {
      selected = addresses().stream().map(DiskAddress::toString).toList();
    }
    if (how.dryRun || session.asks()) {
      SelectionPreview preview =
          session.call(SnapshotOperations.PREVIEW_SELECTION, request(selected));
      if (how.dryRun) {
        PreviewText.answer(session, preview.previews());
        how.noteGrace(session);
        return;
      }
      if (!session.confirmed(question(preview.previews()))) {
        return;
      }
      // Ranges are not expanded again, so that exactly what was confirmed is deleted.
      selected = preview.snapshots();
    }
    DeletionText.answer(
        session, session.call(SnapshotOperations.DELETE_SELECTION, request(selected)));
  }

  private DeleteSnapshots request(List<String> selected) {
    return new DeleteSnapshots(selected, true, how.grace(), how.background);
  }

  private static String question(List<DeletionPreview> previews) {
    List<String> names = previews.stream().flatMap(each -> each.snapshots().stream()).toList();
    long dependents = previews.stream().mapToLong(each -> each.dependents().size()).sum();
    return "Deletes %s.%s%s"
        .formatted(
            names.size() == 1
                ? "snapshot " + names.getFirst()
                : "the snapshots " + Words.names(names),
            dependents == 0
                ? ""
                : " Its dependents are not affected (%s).".formatted(Count.of(dependents, "node")),
            PreviewText.sentences(
                previews.stream().flatMap(each -> each.notes().stream()).toList()));
  }
}
