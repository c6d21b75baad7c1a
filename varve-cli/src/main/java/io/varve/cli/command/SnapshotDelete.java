// SPDX-License-Identifier: Apache-2.0
package io.varve.cli.command;

import io.varve.cli.text.Words;
import io.varve.engine.DiskAddress;
import io.varve.engine.model.Count;
import io.varve.engine.model.DeleteOutcome;
import io.varve.engine.model.DeletePreview;
import java.util.ArrayList;
import java.util.Iterator;
import java.util.LinkedHashMap;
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
      "Deletes snapshots, in any order. The names disappear at once. --dry-run shows exactly",
      "what would be freed and moved.",
      "",
      "A storage snapshot without children is removed with its file. With one child, a job",
      "merges the two layers in the direction that moves less data; if a running VM prevents",
      "that, the job waits. With several children, the file is kept until only one remains.",
      "A compute snapshot frees its clusters inside the image, and punches holes if the",
      "storage supports it.",
      "",
      "With --grace, or the pool's --undelete-for setting, a storage snapshot can be",
      "recovered for a time ('varve snapshot undelete') and uses its space until then.",
      "--older-than and --keep select several snapshots, and skip those that are held or",
      "have clones.",
      "",
      "Varve does not know about overlays outside the pool, and deleting their backing",
      "snapshot breaks them. Protect it with 'varve snapshot hold'.",
    },
    footerHeading = "%nExamples:%n",
    footer = {
      "  varve snapshot delete shop@clean --dry-run",
      "  varve snapshot delete shop@monday..friday       # all from monday up to friday",
      "  varve snapshot delete shop@a shop@c --yes --background",
      "  varve snapshot delete shop@clean --grace 24h",
      "  varve snapshot delete main --older-than 30d --dry-run",
      "  varve snapshot delete shop --keep 5              # all but the last 5",
      "  varve snapshot delete 'shop@test-*'",
    })
final class SnapshotDelete extends Action {
  @Parameters(
      arity = "1..*",
      paramLabel = "DISK@NAME",
      description = "or DISK@FROM..TO, or a pattern; DISK, VM or POOL with --keep")
  List<String> snapshots = List.of();

  @Mixin DeleteChoice how = new DeleteChoice();

  @Mixin SnapshotChoice choice = new SnapshotChoice();

  @Override
  void run(Session session) throws Exception {
    Map<DiskAddress, List<DiskAddress>> byDisk = new LinkedHashMap<>();
    if (choice.isFor(snapshots)) {
      byDisk.putAll(choice.of(session, snapshots));
      if (byDisk.isEmpty()) {
        session.answer(
            Shapes.list(how.dryRun ? "previews" : "deletions", List.of()), choice.none());
        return;
      }
    } else {
      for (DiskAddress address : addresses()) {
        for (DiskAddress one : session.varve().snapshots().select(address)) {
          byDisk.computeIfAbsent(one.diskOnly(), _ -> new ArrayList<>()).add(one);
        }
      }
    }
    if (!how.dryRun && !session.asks() && isPlain(byDisk)) {
      delete(session, byDisk, byDisk.values().stream().map(SnapshotDelete::names).toList());
      return;
    }
    List<DeletePreview> previews = new ArrayList<>();
    for (List<DiskAddress> ofOne : byDisk.values()) {
      previews.add(session.varve().snapshots().preview(ofOne));
    }
    if (how.dryRun) {
      PreviewText.answer(session, previews);
    } else if (session.confirmed(question(previews))) {
      delete(session, byDisk, previews.stream().map(DeletePreview::snapshots).toList());
    }
  }

  /// True if nothing has to be looked up before the delete. To look at what it moves takes a third
  /// as long as the delete itself, which refuses all of one disk or nothing.
  private static boolean isPlain(Map<DiskAddress, List<DiskAddress>> byDisk) {
    return byDisk.size() == 1
        && byDisk.values().iterator().next().stream()
            .noneMatch(each -> String.valueOf(each.snapshot()).startsWith("#"));
  }

  private static List<String> names(List<DiskAddress> snapshots) {
    return snapshots.stream().map(each -> each.disk() + "@" + each.snapshot()).toList();
  }

  /// `DISK@NAME`, or `DISK NAME`, as different tools have taught people.
  private List<DiskAddress> addresses() {
    if (snapshots.size() == 2 && !snapshots.getFirst().contains("@")) {
      return List.of(SnapshotGroup.address(snapshots.getFirst(), snapshots.getLast()));
    }
    return snapshots.stream().map(DiskAddress::parseSnapshot).toList();
  }

  private static String question(List<DeletePreview> previews) {
    List<String> names = previews.stream().flatMap(p -> p.snapshots().stream()).toList();
    long readers = previews.stream().mapToLong(p -> p.dependents().size()).sum();
    return "Deletes %s.%s%s"
        .formatted(
            names.size() == 1
                ? "snapshot " + names.getFirst()
                : "the snapshots " + Words.names(names),
            readers == 0
                ? ""
                : " Its dependents are not affected (%s).".formatted(Count.of(readers, "node")),
            PreviewText.notes(previews));
  }

  private void delete(
      Session session, Map<DiskAddress, List<DiskAddress>> byDisk, List<List<String>> shown) {
    List<DeleteChoice.Deleted> deleted = new ArrayList<>();
    Iterator<List<String>> names = shown.iterator();
    // All names first: a job may take one of them away itself.
    for (List<DiskAddress> ofOne : byDisk.values()) {
      DeleteOutcome outcome = session.varve().snapshots().delete(ofOne, how.grace);
      List<String> each = names.next();
      deleted.add(new DeleteChoice.Deleted(Words.names(each), String.join(", ", each), outcome));
    }
    DeleteChoice.Told told = how.finish(session, deleted);
    if (!session.json() && deleted.stream().anyMatch(each -> !each.outcome().jobs().isEmpty())) {
      told.lines().addAll(HeldSpace.lines(session, byDisk.keySet()));
    }
    session.answer(
        deleted.size() == 1 ? told.shapes().getFirst() : Shapes.list("deletions", told.shapes()),
        told.lines());
  }
}
