// SPDX-License-Identifier: Apache-2.0
package io.varve.cli.command;

import io.varve.cli.text.Words;
import io.varve.engine.DamagedException;
import io.varve.engine.DiskAddress;
import io.varve.engine.NotFoundException;
import io.varve.engine.ProblemCode;
import io.varve.engine.model.Count;
import io.varve.engine.model.DeleteOutcome;
import io.varve.engine.model.DeletePreview;
import io.varve.engine.model.DiskView;
import io.varve.engine.model.PoolKind;
import io.varve.engine.model.PoolView;
import io.varve.ops.Glob;
import java.time.Duration;
import java.util.ArrayList;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import picocli.CommandLine.Command;
import picocli.CommandLine.Mixin;
import picocli.CommandLine.Option;
import picocli.CommandLine.Parameters;

/// `varve disk delete`.
@Command(
    name = "delete",
    aliases = "rm",
    description = {
      "Deletes disks, and with --with-snapshots their snapshots. Fast clones keep working:",
      "shared layers remain until the last clone is deleted. On external storage the image",
      "file is deleted too; use 'varve disk unregister' to keep it.",
      "",
      "With --grace, or the pool's --undelete-for setting, a disk on virtual storage and its",
      "snapshots can be recovered for a time ('varve disk undelete'). They use their space",
      "until then.",
      "",
      "Varve detects an overlay outside the pool only while a program has it open. Protect",
      "its backing snapshot with 'varve snapshot hold'.",
    },
    footerHeading = "%nExamples:%n",
    footer = {
      "  varve disk delete shop --with-snapshots --dry-run",
      "  varve disk delete shop --with-snapshots --yes",
      "  varve disk delete shop --with-snapshots --grace 24h",
      "  varve disk delete 'desk-*'                  # all matching disks",
    })
final class DiskDelete extends Action {
  @Parameters(arity = "1..*", paramLabel = "DISK", description = "or a pattern, such as 'web-*'")
  List<String> disks = List.of();

  @Option(names = "--with-snapshots", description = "also delete its snapshots")
  boolean withSnapshots;

  @Mixin DeleteChoice choice = new DeleteChoice();

  @Override
  void run(Session session) throws Exception {
    List<DiskView> chosen = chosen(session);
    if (choice.dryRun) {
      preview(session, chosen);
      return;
    }
    // One that is in use keeps all of them.
    chosen.forEach(disk -> session.varve().disks().requireUnused(address(disk)));
    if (session.confirmed(question(session, chosen))) {
      delete(session, chosen);
    }
  }

  private static DiskAddress address(DiskView disk) {
    return DiskAddress.parseDisk(disk.address());
  }

  /// Each disk once. A pattern is held against names, and never against that of a pool: `ma*` is
  /// not all that the pool `main` has.
  private List<DiskView> chosen(Session session) {
    Map<String, DiskView> chosen = new LinkedHashMap<>();
    for (String text : disks) {
      if (!Glob.isOne(text)) {
        DiskView disk = session.varve().disks().show(DiskAddress.parseDisk(text));
        chosen.putIfAbsent(disk.address(), disk);
        continue;
      }
      Filter filter = new Filter(text);
      List<DiskView> found =
          session.varve().disks().list(null).stream()
              .filter(disk -> filter.matches(text.contains("/") ? disk.address() : disk.name()))
              .toList();
      if (found.isEmpty()) {
        throw new NotFoundException(
            ProblemCode.DISK_NOT_FOUND,
            "no disk matches '" + text + "'",
            "List the disks: varve disk list.");
      }
      found.forEach(disk -> chosen.putIfAbsent(disk.address(), disk));
    }
    return List.copyOf(chosen.values());
  }

  private void preview(Session session, List<DiskView> chosen) {
    if (chosen.size() == 1) {
      DiskView disk = chosen.getFirst();
      PreviewText.answer(session, disk.address(), previewOf(session, disk));
      return;
    }
    List<String> lines = new ArrayList<>();
    List<Shapes.Shape> shapes = new ArrayList<>();
    for (DiskView disk : chosen) {
      DeletePreview preview = previewOf(session, disk);
      lines.addAll(PreviewText.ofDisk(session, disk.address(), preview));
      shapes.add(PreviewText.shape(preview).with("disk", disk.address()));
    }
    lines.add("nothing was changed");
    session.answer(Shapes.list("previews", shapes), lines);
  }

  private DeletePreview previewOf(Session session, DiskView disk) {
    return session.varve().disks().previewDelete(address(disk), withSnapshots);
  }

  private String question(Session session, List<DiskView> chosen) {
    long snapshots = withSnapshots ? chosen.stream().mapToLong(DiskView::snapshots).sum() : 0;
    DiskView first = chosen.getFirst();
    return "Deletes %s%s.%s%s"
        .formatted(
            chosen.size() == 1
                ? "disk %s, the file %s".formatted(first.address(), first.file())
                : "%d disks: %s"
                    .formatted(
                        chosen.size(),
                        Words.names(chosen.stream().map(DiskView::address).toList())),
            snapshots == 0
                ? ""
                : " and %s %s"
                    .formatted(
                        chosen.size() == 1 ? "its" : "their", Count.of(snapshots, "snapshot")),
            chosen.stream().anyMatch(disk -> forGood(session, disk))
                ? " This is permanent; --grace 24h keeps %s for a day."
                    .formatted(chosen.size() == 1 ? "it" : "them")
                : "",
            chosen.size() == 1 ? notes(session, first) : "");
  }

  private String notes(Session session, DiskView disk) {
    if (!session.asks()) {
      return "";
    }
    try {
      return PreviewText.notes(List.of(previewOf(session, disk)));
    } catch (DamagedException _) {
      // What cannot be read can be deleted all the same.
      return "";
    }
  }

  /// True where it could be given time to come back, and is not.
  private boolean forGood(Session session, DiskView disk) {
    PoolView pool = session.varve().pools().show(disk.pool());
    Duration time = choice.grace == null ? pool.undeleteFor() : choice.grace;
    return time.isZero() && pool.kind() == PoolKind.VIRTUAL;
  }

  /// What went before a disk that cannot go is told all the same.
  private void delete(Session session, List<DiskView> chosen) {
    List<DeleteChoice.Deleted> deleted = new ArrayList<>();
    try {
      for (DiskView disk : chosen) {
        DeleteOutcome outcome =
            session.varve().disks().delete(address(disk), withSnapshots, choice.grace);
        deleted.add(new DeleteChoice.Deleted(disk.address(), disk.address(), outcome));
      }
    } finally {
      if (!deleted.isEmpty()) {
        DeleteChoice.Told told = choice.finish(session, deleted);
        session.answer(
            chosen.size() == 1 ? told.shapes().getFirst() : Shapes.list("deletions", told.shapes()),
            told.lines());
      }
    }
  }
}
