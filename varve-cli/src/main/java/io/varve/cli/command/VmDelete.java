// SPDX-License-Identifier: Apache-2.0
package io.varve.cli.command;

import io.varve.api.Operation;
import io.varve.api.disk.DiskDeletionPreview;
import io.varve.api.vm.DeleteGroupSnapshot;
import io.varve.api.vm.DeleteVm;
import io.varve.api.vm.DeleteVmSnapshot;
import io.varve.api.vm.ExcludedDisk;
import io.varve.api.vm.GroupDeletion;
import io.varve.api.vm.GroupDeletionPreview;
import io.varve.api.vm.Vm;
import io.varve.api.vm.VmDeletion;
import io.varve.api.vm.VmDeletionPreview;
import io.varve.api.vm.VmGroupOperations;
import io.varve.api.vm.VmOperations;
import io.varve.api.vm.VmRequest;
import io.varve.cli.UsageException;
import io.varve.engine.text.Count;
import io.varve.engine.text.TimeSpan;
import io.varve.ops.pool.RecordsPool;
import java.io.IOException;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Set;
import java.util.function.Function;
import java.util.stream.Collectors;
import picocli.CommandLine.Command;
import picocli.CommandLine.Mixin;
import picocli.CommandLine.Option;
import picocli.CommandLine.Parameters;

/// `varve vm delete`: a VM with its disks, or one of its snapshots.
@Command(
    name = "delete",
    description = {
      "Deletes VMs, or a snapshot of them.",
      "VM@NAME deletes that snapshot from all disks; the VM may be running. VM deletes its disks in"
          + " pools with all their snapshots and saved memory, and its libvirt domain. Its"
          + " schedule, replication and boot tests end. Replicas, backups, disks outside pools and"
          + " fast clones stay. To only unregister a VM, use 'varve vm remove'. A list such as"
          + " app,db needs @NAME unless all are clones, and a pattern matches only fast or expiring"
          + " clones. If the disks were left in place, only their mirrors are deleted; with direct"
          + " backups, VM@NAME deletes that backup.",
      "",
      "A VM with a snapshot that you have taken stays recoverable for 24 hours, unless space is"
          + " short: 'varve vm define VM' restores it with its definition, UEFI variables and TPM"
          + " state. Any other VM, and a snapshot, is recoverable only with --grace or the pool's"
          + " setting. --grace none frees the space at once.",
    },
    footerHeading = "%nExamples:%n",
    footer = {
      "  varve vm delete shop@before-upgrade",
      "  varve vm delete app,db@release-7",
      "  varve vm delete shop --dry-run",
      "  varve vm delete shop --grace 7d",
      "  varve vm delete 'ci-*' --force",
    })
final class VmDelete extends Action {
  private static final String DOMAIN_STAYS = "the domain and its disks stay";

  @Parameters(paramLabel = "VM[,VM...][@NAME]")
  String what = "";

  @Option(
      names = "--undefine",
      description =
          "delete the UEFI variables and TPM state even if a disk outside the pools stays")
  boolean undefine;

  @Option(names = "--force", description = "power a running VM off first")
  boolean force;

  @Mixin DeleteChoice choice = new DeleteChoice();

  @Override
  void run(Session session) throws Exception {
    VmSnapshots.Point point = what.contains("@") ? VmSnapshots.Point.of(what, null) : null;
    if (point == null && CloneSelection.hasPattern(what)) {
      runForClones(
          session,
          CloneSelection.of(session, what, origin -> origin.linked() || origin.expires() != null));
      return;
    }
    if (point != null && force) {
      throw new UsageException("--force applies only to the delete of a whole VM", "omit it");
    }
    VmListArgument list = VmListArgument.of(session, point == null ? what : point.vm());
    if (list.isList() && point == null) {
      runForClones(session, list.vms());
    } else if (list.isList() && point != null) {
      list.refuse(undefine, "--undefine");
      runForGroup(
          session,
          new DeleteGroupSnapshot(list.vms(), point.snapshot(), choice.grace(), choice.background));
    } else if (point != null) {
      run(
          session,
          VmOperations.PREVIEW_DELETE_SNAPSHOT,
          VmOperations.DELETE_SNAPSHOT,
          new DeleteVmSnapshot(list.single(), point.snapshot(), choice.grace(), choice.background));
    } else {
      run(
          session,
          VmOperations.PREVIEW_DELETE,
          VmOperations.DELETE,
          new DeleteVm(list.single(), choice.grace(), choice.background, undefine, force));
    }
  }

  /// Only clones, because a list that has lost its @NAME would otherwise delete production VMs.
  private void runForClones(Session session, List<String> vms) throws IOException {
    Set<String> clones =
        CloneSelection.clones(session, null, _ -> true).stream()
            .map(Vm::name)
            .collect(Collectors.toSet());
    Function<String, DeleteVm> request =
        vm -> new DeleteVm(vm, choice.grace(), choice.background, undefine, force);
    for (String vm : vms) {
      if (!clones.contains(vm.replaceFirst("#.*", ""))) {
        // Fails if there is no such VM.
        session.call(VmOperations.SHOW_WITHOUT_SPACE, new VmRequest(vm));
        throw new UsageException(
            "a list of VMs needs @NAME unless all are clones, and '%s' is none".formatted(vm),
            "to delete other VMs, run the command for each");
      }
    }
    List<VmDeletionPreview> previews =
        session.callForEach(
            vms, vm -> session.call(VmOperations.PREVIEW_DELETE, request.apply(vm)));
    if (choice.dryRun) {
      session.answer(
          new GroupDeletionPreview(previews),
          previews.stream().flatMap(each -> lines(session, each).stream()).toList());
      choice.noteGrace(session);
    } else if (!session.asks()
        || session.confirmed(
            previews.stream()
                .map(each -> question(session, each))
                .collect(Collectors.joining(" ")))) {
      List<VmDeletion> done =
          CloneSelection.forEach(
              session,
              vms,
              "deleted",
              vm -> session.call(VmOperations.DELETE, request.apply(vm)),
              each -> session.also(lines(session, each)));
      session.answer(new GroupDeletion(done), List.of());
    }
  }

  private void runForGroup(Session session, DeleteGroupSnapshot request) throws IOException {
    if (choice.dryRun) {
      GroupDeletionPreview preview =
          session.call(VmGroupOperations.PREVIEW_DELETE_SNAPSHOT, request);
      List<String> lines = new ArrayList<>();
      preview.vms().forEach(vm -> lines.addAll(lines(session, vm)));
      session.answer(preview, lines);
      choice.noteGrace(session);
    } else if (!session.asks()
        || session.confirmed(
            session.call(VmGroupOperations.PREVIEW_DELETE_SNAPSHOT, request).vms().stream()
                .map(vm -> question(session, vm))
                .collect(Collectors.joining(" ")))) {
      GroupDeletion deletion = session.call(VmGroupOperations.DELETE_SNAPSHOT, request);
      session.answer(
          deletion, deletion.vms().stream().flatMap(vm -> lines(session, vm).stream()).toList());
    }
  }

  private <Q extends Record> void run(
      Session session,
      Operation<Q, VmDeletionPreview> preview,
      Operation<Q, VmDeletion> delete,
      Q request)
      throws IOException {
    if (choice.dryRun) {
      VmDeletionPreview planned = session.call(preview, request);
      session.answer(planned, lines(session, planned));
      choice.noteGrace(session);
    } else if (!session.asks()
        || session.confirmed(question(session, session.call(preview, request)))) {
      VmDeletion deletion = session.call(delete, request);
      session.answer(deletion, lines(session, deletion));
    }
  }

  private List<String> lines(Session session, VmDeletionPreview preview) {
    if (!preview.repositories().isEmpty()) {
      return List.of(
          "%s@%s: would be deleted from %s"
              .formatted(
                  preview.vm(), preview.snapshot(), String.join(", ", preview.repositories())));
    }
    if (unregisters(preview)) {
      return List.of(
          "vm %s: would be unregistered; %s".formatted(preview.vm(), DOMAIN_STAYS),
          "  would end: " + (preview.ended().isEmpty() ? "nothing" : ended(preview.ended())));
    }
    List<String> lines = new ArrayList<>();
    for (DiskDeletionPreview disk : preview.previews()) {
      lines.addAll(
          preview.snapshot() == null
              ? PreviewText.ofDisk(session, disk)
              : PreviewText.lines(session, disk.preview()));
    }
    if (preview.memoryBytes() > 0) {
      lines.add(
          "  would also free %s of saved memory".formatted(session.size(preview.memoryBytes())));
    }
    if (!preview.ended().isEmpty()) {
      lines.add("  would end: " + ended(preview.ended()));
    }
    if (preview.snapshot() == null && preview.mirrored() != null) {
      lines.addFirst(
          "vm %s: would delete only its mirrors; %s".formatted(preview.vm(), DOMAIN_STAYS));
    }
    if (preview.undefines()) {
      lines.add(
          force
              ? "vm %s: would be powered off if it is running, and its domain deleted"
                  .formatted(preview.vm())
              : "  would delete its domain in libvirt");
    }
    if (preview.recoverableSeconds() > 0) {
      lines.add("  would stay recoverable, and use its space, for " + recoverable(preview));
    }
    lines.addAll(VmText.excluded("would keep", preview.excluded()));
    return lines;
  }

  private String question(Session session, VmDeletionPreview preview) {
    if (!preview.repositories().isEmpty()) {
      return "Deletes the backup %s@%s from %s. This cannot be undone."
          .formatted(preview.vm(), preview.snapshot(), String.join(", ", preview.repositories()));
    }
    if (unregisters(preview)) {
      return "Unregisters VM %s; %s.%s"
          .formatted(
              preview.vm(),
              DOMAIN_STAYS,
              preview.ended().isEmpty() ? "" : " Ends " + ended(preview.ended()) + ".");
    }
    List<DiskDeletionPreview> disks = preview.previews();
    String notes =
        PreviewText.sentences(
            disks.stream().flatMap(disk -> disk.preview().notes().stream()).toList());
    if (preview.snapshot() != null) {
      long freed = disks.stream().mapToLong(disk -> disk.preview().freedBytes()).sum();
      long later = disks.stream().mapToLong(disk -> disk.preview().freedLaterBytes()).sum();
      return "Deletes snapshot %s@%s of %s%s.%s"
          .formatted(
              preview.vm(),
              preview.snapshot(),
              Count.of(disks.size(), "disk"),
              later == 0
                  ? ""
                  : ", which frees "
                      + session.size(freed + preview.memoryBytes())
                      + PreviewText.later(session, later),
              notes);
    }
    long snapshots = disks.stream().mapToLong(disk -> disk.preview().snapshots().size()).sum();
    boolean mirrored = preview.mirrored() != null;
    String noun = mirrored ? "mirror" : "disk";
    return "%s VM %s%s%s.%s%s%s"
        .formatted(
            mirrored ? "Unregisters" : force ? "Powers off and deletes" : "Deletes",
            preview.vm(),
            disks.isEmpty()
                ? ""
                : "%s %s (%s) and %s"
                    .formatted(
                        mirrored ? ", and deletes" : " with",
                        Count.of(disks.size(), noun),
                        disks.stream()
                            .map(DiskDeletionPreview::disk)
                            .collect(Collectors.joining(", ")),
                        Count.of(snapshots, "snapshot")),
            mirrored
                ? "; " + DOMAIN_STAYS
                : preview.undefines() ? ", and its domain in libvirt" : "",
            preview.ended().isEmpty() ? "" : " Ends " + ended(preview.ended()) + ".",
            preview.recoverableSeconds() > 0
                ? " It stays recoverable for %s.".formatted(recoverable(preview))
                : preview.withoutGrace()
                    ? " This cannot be undone; --grace 24h keeps its %ss for a day.".formatted(noun)
                    : "",
            notes
                + String.join(
                    "",
                    preview.excluded().stream()
                        .filter(ExcludedDisk::writable)
                        .map(each -> " Keeps " + each.source() + ".")
                        .toList()));
  }

  private static boolean unregisters(VmDeletionPreview preview) {
    return preview.snapshot() == null
        && preview.mirrored() != null
        && preview.previews().stream()
            .allMatch(
                each -> RecordsPool.contains(each.disk()) && each.preview().snapshots().isEmpty());
  }

  private static String recoverable(VmDeletionPreview preview) {
    return TimeSpan.display(Duration.ofSeconds(preview.recoverableSeconds()));
  }

  private static List<String> lines(Session session, VmDeletion deletion) {
    if (!deletion.repositories().isEmpty()) {
      return List.of(
          "%s@%s: deleted from %s"
              .formatted(
                  deletion.vm(), deletion.snapshot(), String.join(", ", deletion.repositories())));
    }
    List<String> report = DeletionText.lines(session, deletion.report());
    boolean unregistered =
        deletion.mirrored() != null
            && deletion.report().deletions().stream()
                .allMatch(each -> RecordsPool.contains(each.deleted()));
    List<String> lines =
        new ArrayList<>(unregistered && deletion.report().failure() == null ? List.of() : report);
    if (deletion.snapshot() == null) {
      lines.add(
          "vm %s: %s"
              .formatted(
                  deletion.vm(),
                  deletion.undefined()
                      ? "deleted, with its domain"
                      : deletion.mirrored() == null
                          ? "deleted"
                          : (unregistered ? "unregistered; " : "mirrors deleted; ")
                              + DOMAIN_STAYS));
    }
    if (!deletion.ended().isEmpty()) {
      lines.add("  ended: " + ended(deletion.ended()));
    }
    if (deletion.undefineCommand() != null) {
      lines.add("  its definition stays in libvirt. To delete that too:");
      lines.add("    " + deletion.undefineCommand());
    }
    lines.addAll(VmText.excluded("not deleted", deletion.excluded()));
    if (deletion.recoverableUntil() != null) {
      lines.add(
          "  to undo, until %s: varve vm define %s"
              .formatted(session.time(deletion.recoverableUntil()), deletion.vm()));
    }
    return lines;
  }

  private static String ended(List<String> parts) {
    return String.join(", ", parts) + "; replicas and backups stay";
  }
}
