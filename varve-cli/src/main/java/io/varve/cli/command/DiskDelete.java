// SPDX-License-Identifier: Apache-2.0
package io.varve.cli.command;

import io.varve.api.disk.DeleteDisks;
import io.varve.api.disk.Disk;
import io.varve.api.disk.DiskDeletionPlan;
import io.varve.api.disk.DiskOperations;
import io.varve.api.disk.PlanDiskDeletion;
import io.varve.cli.text.Words;
import io.varve.engine.text.Count;
import java.util.List;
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
      "Varve detects an overlay outside the pool only if a libvirt domain names it or a",
      "program has it open. Protect its backing snapshot with 'varve snapshot hold'.",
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
    DiskDeletionPlan plan =
        session.call(
            DiskOperations.PLAN_DELETE,
            new PlanDiskDeletion(
                disks,
                withSnapshots,
                choice.grace(),
                choice.dryRun,
                session.asks() && !choice.dryRun));
    List<String> addresses = plan.disks().stream().map(Disk::address).toList();
    if (choice.dryRun) {
      PreviewText.answerForDisks(session, plan.previews());
      choice.noteGrace(session);
    } else if (session.confirmed(question(plan, addresses))) {
      DeletionText.answer(
          session,
          session.call(
              DiskOperations.DELETE_MANY,
              new DeleteDisks(addresses, withSnapshots, choice.grace(), choice.background)));
    }
  }

  private String question(DiskDeletionPlan plan, List<String> addresses) {
    boolean one = addresses.size() == 1;
    long snapshots = withSnapshots ? plan.disks().stream().mapToLong(Disk::snapshots).sum() : 0;
    return "Deletes %s%s.%s%s"
        .formatted(
            one
                ? "disk %s, the file %s"
                    .formatted(addresses.getFirst(), plan.disks().getFirst().file())
                : "%d disks: %s".formatted(addresses.size(), Words.names(addresses)),
            snapshots == 0
                ? ""
                : " and %s %s".formatted(one ? "its" : "their", Count.of(snapshots, "snapshot")),
            plan.permanent()
                ? " This is permanent; --grace 24h keeps %s for a day."
                    .formatted(one ? "it" : "them")
                : "",
            PreviewText.sentences(plan.notes()));
  }
}
