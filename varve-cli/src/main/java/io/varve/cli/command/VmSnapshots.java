// SPDX-License-Identifier: Apache-2.0
package io.varve.cli.command;

import io.varve.api.ApiException;
import io.varve.api.snapshot.KindOfSnapshot;
import io.varve.api.snapshot.RequestedKind;
import io.varve.api.vm.DefinitionChange;
import io.varve.api.vm.GroupRevertPreview;
import io.varve.api.vm.RevertVm;
import io.varve.api.vm.RevertVmGroup;
import io.varve.api.vm.RevertedVm;
import io.varve.api.vm.RevertedVmGroup;
import io.varve.api.vm.SnapshotVm;
import io.varve.api.vm.SnapshotVmGroup;
import io.varve.api.vm.TakenGroupSnapshot;
import io.varve.api.vm.TakenVmSnapshot;
import io.varve.api.vm.Vm;
import io.varve.api.vm.VmDetails;
import io.varve.api.vm.VmGroupOperations;
import io.varve.api.vm.VmOperations;
import io.varve.api.vm.VmRequest;
import io.varve.api.vm.VmRevertEffect;
import io.varve.api.vm.VmRevertPreview;
import io.varve.api.vm.VmStatus;
import io.varve.cli.UsageException;
import io.varve.cli.text.Elapsed;
import io.varve.engine.DiskAddress;
import io.varve.engine.text.Count;
import io.varve.ops.vm.VmAddresses;
import java.io.IOException;
import java.time.Duration;
import java.time.ZoneId;
import java.time.format.DateTimeFormatter;
import java.time.temporal.ChronoUnit;
import java.util.ArrayList;
import java.util.List;
import java.util.Objects;
import java.util.stream.Collectors;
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
            "'%s' is not a VM snapshot".formatted(second == null ? first : first + " " + second),
            "write VM@NAME, such as shop@monday");
      }
      return new Point(parts[0], parts[1]);
    }
  }

  /// Takes a snapshot of all disks of a VM.
  @Command(
      name = "snapshot",
      aliases = "snap",
      description = {
        "Takes an atomic snapshot of all disks of a VM.",
        "It includes the UEFI variables, the TPM state and the VM's definition. A"
            + " guest with an agent is quiesced, and any other is crash-consistent.",
      },
      footer = {
        "  varve vm snapshot shop",
        "  varve vm snapshot shop@before-upgrade",
        "  varve vm snapshot shop@first --adopt",
        "  varve vm snapshot shop@nightly --quiesce",
        "  varve vm snapshot shop@system --exclude vdb",
        "  varve vm snapshot shop@lunch --memory",
        "  varve vm snapshot app,db@release-7",
      })
  @OptionGroup(
      title = "Common options",
      options = {"--quiesce", "--memory", "--description", "--expires", "--adopt"})
  @OptionGroup(
      title = "Consistency",
      options = {"--freeze-timeout"},
      text =
          "By default, a guest with a connected agent is frozen unless it is Windows. If that"
              + " fails or takes over 30s, the snapshot is crash-consistent, with a warning."
              + " With --memory, the guest can be resumed later (see 'varve vm resume'). The"
              + " memory takes space in the pool, and the guest is paused for less than a second.")
  @OptionGroup(
      title = "What is included",
      options = {"--exclude", "--force"},
      text =
          "Each disk has the snapshot as DISK@NAME. It covers every writable disk, or fails. If a"
              + " disk of a libvirt domain is in no pool, Varve offers to adopt it. Disks that 'vm"
              + " protect --exclude' has excluded, or that are marked snapshot='no', are left out"
              + " and listed. For a VM with direct backups, the snapshot is a backup unless the VM"
              + " is adopted.")
  @OptionGroup(
      title = "The kind of snapshot",
      options = {"--kind"},
      text =
          "On external storage, and with two hosts and no witness, it is a compute"
              + " snapshot, which is stored inside the images. libvirt takes that of a running VM"
              + " only with --memory, and the guest is paused until all memory is written.")
  @OptionGroup(
      title = "Several VMs",
      text =
          "A list such as app,db takes all these VMs at one instant, or none. Their guests"
              + " are paused together, after their file systems are frozen. They must be on"
              + " one host, with their disks in pools that take storage snapshots.")
  static final class Take extends Action {
    private static final DateTimeFormatter DEFAULT_NAME =
        DateTimeFormatter.ofPattern("'manual-'yyyyMMdd-HHmmss");

    @Parameters(
        index = "0",
        paramLabel = "VM[,VM...][@NAME]",
        description = "the default NAME is manual-DATE-TIME")
    String snapshot = "";

    @Parameters(index = "1", arity = "0..1", hidden = true)
    @Nullable String name;

    @Option(
        names = "--quiesce",
        negatable = true,
        description =
            "freeze the file systems through the guest agent or fail; or never freeze them")
    @Nullable Boolean quiesce;

    @Option(
        names = "--exclude",
        paramLabel = "DEVICE",
        description = "leave this disk out of this snapshot; repeatable")
    List<String> exclude = new ArrayList<>();

    @Option(names = "--memory", description = "also save the guest's memory")
    boolean memory;

    @Option(
        names = "--kind",
        paramLabel = "KIND",
        defaultValue = "auto",
        description = "auto (chosen by the pool), storage or compute (default: auto)")
    RequestedKind kind = RequestedKind.AUTO;

    @Option(
        names = "--force",
        description =
            "take it even if libvirt could not start the VM afterwards, or if its UEFI variables or"
                + " TPM state cannot be saved; for a list, also without disks outside pools")
    boolean force;

    @Mixin FreezeTimeout freezeTimeout = new FreezeTimeout();

    @Mixin Remarks.Given remark = new Remarks.Given();

    @Mixin AdoptOption adoption = new AdoptOption();

    @Override
    void run(Session session) throws IOException {
      if (name == null && !snapshot.contains("@")) {
        name =
            DEFAULT_NAME.format(
                session.terminal().clock().instant().atZone(ZoneId.systemDefault()));
      }
      Point given = Point.of(snapshot, name);
      VmListArgument list = VmListArgument.of(session, given.vm(), true);
      if (list.isList()) {
        runForGroup(session, list, given.snapshot());
        return;
      }
      Point point = new Point(list.single(), given.snapshot());
      adoption.offerInsteadOfBackup(session, point.vm(), exclude);
      adoption
          .call(session, list.vms(), exclude, adopt -> take(session, point, adopt))
          .ifPresent(taken -> {
            List<String> lines = new ArrayList<>(adoption.lines(session, taken.adoption()));
            lines.addAll(VmText.taken(taken));
            taken.snapshots().stream()
                .limit(1)
                .forEach(first -> lines.addAll(Remarks.expiry(session, first)));
            session.answer(taken, lines);
            noteDepth(session, taken);
          });
    }

    private TakenVmSnapshot take(Session session, Point point, boolean adopt) {
      if (memory && !adopt && !session.json()) {
        VmDetails vm = session.call(VmOperations.SHOW, new VmRequest(point.vm()));
        VmText.announcePause(session, point.vm(), vm.memoryPauseBytes());
      }
      return session.call(
          VmOperations.SNAPSHOT,
          new SnapshotVm(
              point.vm(),
              point.snapshot(),
              quiesce,
              freezeTimeout.text(),
              memory,
              Times.future(session, remark.expires),
              remark.text,
              force,
              kind == RequestedKind.AUTO ? null : kind,
              adopt,
              exclude.isEmpty() ? null : exclude));
    }

    private void runForGroup(Session session, VmListArgument list, String snapshotName)
        throws IOException {
      list.refuse(memory, "--memory");
      list.refuse(kind == RequestedKind.COMPUTE, "--kind compute");
      TakenGroupSnapshot taken =
          adoption
              .call(
                  session,
                  list.vms(),
                  exclude,
                  adopt ->
                      session.call(
                          VmGroupOperations.SNAPSHOT,
                          new SnapshotVmGroup(
                              list.vms(),
                              snapshotName,
                              quiesce,
                              freezeTimeout.text(),
                              Times.future(session, remark.expires),
                              remark.text,
                              force,
                              adopt,
                              exclude.isEmpty() ? null : exclude)))
              .orElse(null);
      if (taken == null) {
        return;
      }
      List<String> lines = new ArrayList<>();
      taken.vms().forEach(vm -> lines.addAll(adoption.lines(session, vm.adoption())));
      taken.vms().forEach(vm -> lines.addAll(VmText.taken(vm)));
      lines.add("%s at one instant".formatted(Count.of(taken.vms().size(), "VM")));
      lines.addAll(Remarks.expiry(session, taken.vms().getFirst().snapshots().getFirst()));
      session.answer(taken, lines);
      taken.vms().forEach(vm -> noteDepth(session, vm));
    }

    private static void noteDepth(Session session, TakenVmSnapshot taken) {
      taken
          .snapshots()
          .forEach(each -> VmDepth.note(session, DiskAddress.parseDisk(each.snapshot().disk())));
    }
  }

  /// Takes a VM back to a snapshot.
  @Command(
      name = "revert",
      aliases = "rollback",
      description = {
        "Reverts a VM to a snapshot: its disks and its hardware.",
        "The current state is kept for 24 hours if it has changes, and the output has the command"
            + " that undoes the revert. A running VM needs --restart or --resume.",
      },
      footer = {
        "  varve vm revert shop@before-upgrade --dry-run",
        "  varve vm revert shop@before-upgrade --keep-as broken",
        "  varve vm revert shop@monday --restart --yes",
        "  varve vm revert app,db@release-7 --restart",
      })
  @OptionGroup(
      title = "Common options",
      options = {"--restart", "--dry-run"})
  @OptionGroup(
      title = "Undo",
      options = {"--keep-as", "--discard"},
      text =
          "The current state becomes the snapshot before-revert-HHMM. It is not replicated or"
              + " backed up, and upkeep deletes it early if space is short. If it cannot be kept,"
              + " as on a full file system, the preview says so and the revert continues without"
              + " it.")
  @OptionGroup(
      title = "What is reverted",
      options = {"--keep-definition", "--restore-definition", "--trust-definition", "--background"},
      text =
          "The VM gets the snapshot's libvirt definition, UEFI variables and TPM state, and keeps"
              + " its name and UUID. A disk that was detached since is attached again. A later"
              + " disk is detached and kept, unless it is excluded or marked snapshot='no'."
              + " --dry-run lists each difference. A VM with a managed save is refused.")
  @OptionGroup(
      title = "Return to saved memory",
      options = {"--resume"},
      text =
          "It checks the definition before it stops the guest, and then sets the guest's"
              + " clock through its agent. A revert to a compute snapshot resumes a running guest"
              + " from the snapshot's memory, if it has any.")
  @OptionGroup(
      title = "Older states",
      options = {"--fetch-from"},
      text =
          "A snapshot that only a replica or a backup has is fetched first, while the VM"
              + " keeps running. 'varve vm show' lists those too.")
  @OptionGroup(
      title = "Disks that were left in place",
      options = {"--to-original", "--exclude", "--allow-damage"},
      text =
          "Varve saves the images as a held snapshot or a backup, writes the blocks that differ,"
              + " creates lost images, and restores the definition. If it is interrupted, repeat"
              + " it.")
  @OptionGroup(
      title = "Several VMs",
      text =
          "With a list such as app,db, all VMs are checked first, and no guest runs until"
              + " all are reverted. If it is interrupted, the guests stay paused or off, and"
              + " 'varve status' fails until you repeat it.")
  static final class Revert extends Action {
    @Parameters(index = "0", paramLabel = "VM[,VM...]@NAME")
    String snapshot = "";

    @Parameters(index = "1", arity = "0..1", hidden = true)
    @Nullable String name;

    @Mixin RevertText.Keeping keeping = new RevertText.Keeping();

    @Option(names = "--restart", description = "reboot a running guest from the snapshot")
    boolean restart;

    @Option(names = "--resume", description = "continue from the snapshot's memory (libvirt)")
    boolean resume;

    @Option(names = "--keep-definition", description = "keep the VM's present hardware and disks")
    boolean keepDefinition;

    @Option(
        names = "--restore-definition",
        description = "fail if the snapshot has no libvirt definition")
    boolean definition;

    @Option(
        names = "--trust-definition",
        description = "keep host paths and devices in a definition from a replica or shared pool")
    boolean trust;

    @Option(
        names = "--fetch-from",
        paramLabel = "DEST",
        description = "where to fetch a snapshot that the VM lacks: POOL, HOST:POOL or repo::NAME")
    @Nullable String fetchFrom;

    @Option(
        names = "--to-original",
        description = "needed only if the domain of a VM with mirrors is gone")
    boolean toOriginal;

    @Option(
        names = "--exclude",
        paramLabel = "DEVICE",
        description = "leave this disk as it is; repeatable")
    List<String> exclude = new ArrayList<>();

    @Option(
        names = "--allow-damage",
        description = "accept a snapshot without its UEFI or TPM state")
    boolean allowDamage;

    @Option(
        names = {"--background", "--no-wait"},
        description = "queue the resulting merges for 'varve job run'")
    boolean background;

    @Option(
        names = {"-n", "--dry-run"},
        description = "only show what would happen, or fail as the revert would")
    boolean dryRun;

    @Override
    void run(Session session) throws Exception {
      keeping.check();
      Point given = Point.of(snapshot, name);
      VmListArgument list = VmListArgument.of(session, given.vm());
      if (list.isList()) {
        runForGroup(session, list, given.snapshot());
        return;
      }
      Point point = new Point(list.single(), given.snapshot());
      // The merges run after the result is printed, because they may take long.
      RevertVm request =
          RevertVm.of(point.vm(), point.snapshot())
              .restart(restart)
              .keepAs(keeping.keepAs)
              .discard(keeping.discard)
              .background(session.queuesJobs(background))
              .resume(resume)
              .restoreDefinition(definition)
              .keepDefinition(keepDefinition)
              .trustDefinition(trust)
              .fetchFrom(fetchFrom)
              .toOriginal(toOriginal)
              .exclude(exclude)
              .allowDamage(allowDamage)
              .build();
      try {
        revert(session, request);
      } catch (ApiException e) {
        if (!e.is("snapshot-not-found") || !VmResetAction.runIfOrigin(session, request, dryRun)) {
          throw e;
        }
      }
    }

    private void revert(Session session, RevertVm request) throws IOException {
      if (dryRun) {
        preview(session, request);
        return;
      }
      if (!isConfirmed(session, request)) {
        return;
      }
      RevertedVm reverted = session.call(VmOperations.REVERT, request);
      session.answer(reverted, lines(session, List.of(reverted), request.snapshot()));
      JobText.finish(session, reverted.jobResults(), background);
    }

    private void runForGroup(Session session, VmListArgument list, String snapshotName)
        throws IOException {
      list.refuse(resume, "--resume");
      list.refuse(toOriginal, "--to-original");
      list.refuse(!exclude.isEmpty(), "--exclude");
      list.refuse(allowDamage, "--allow-damage");
      RevertVmGroup request =
          new RevertVmGroup(
              list.vms(),
              snapshotName,
              restart,
              keeping.keepAs,
              keeping.discard,
              session.queuesJobs(background),
              definition,
              trust,
              fetchFrom,
              keepDefinition);
      if (dryRun || session.asks()) {
        GroupRevertPreview preview = session.call(VmGroupOperations.PREVIEW_REVERT, request);
        List<String> planned = preview.vms().stream().flatMap(vm -> planned(vm).stream()).toList();
        if (dryRun) {
          session.answer(preview, planned);
          return;
        }
        if (preview.vms().stream().anyMatch(VmRevertPreview::needsConfirmation)
            && !session.confirmed(
                preview.vms().stream().map(this::question).collect(Collectors.joining(" ")))) {
          return;
        }
      }
      RevertedVmGroup reverted = session.call(VmGroupOperations.REVERT, request);
      session.answer(reverted, lines(session, reverted.vms(), snapshotName));
      JobText.finish(
          session,
          reverted.vms().stream().flatMap(vm -> vm.jobResults().stream()).toList(),
          background);
    }

    private void preview(Session session, RevertVm request) {
      VmRevertPreview preview = session.call(VmOperations.PREVIEW_REVERT, request);
      List<String> lines = planned(preview);
      VmText.announcePause(session, request.vm(), preview.memoryPauseBytes());
      session.answer(preview, lines);
    }

    /// @throws ApiException if the revert would be refused
    private List<String> planned(VmRevertPreview preview) {
      List<String> lines = new ArrayList<>();
      lines.add(
          "vm %s: would be reverted to @%s; %s"
              .formatted(
                  preview.vm(),
                  preview.snapshot(),
                  switch (preview.effect()) {
                    case RESUME -> "the guest would resume";
                    case RESTART -> "the guest would restart";
                    case NONE -> "it would stay off";
                    case REFUSED ->
                        throw new ApiException(Objects.requireNonNull(preview.refusal()));
                  }));
      if (preview.fetchFrom() != null) {
        lines.add("  it would be fetched from " + preview.fetchFrom());
      }
      if (preview.images().isEmpty()) {
        lines.add("  disks: " + String.join(", ", preview.disks()));
      }
      lines.addAll(RevertText.images(preview.images(), false));
      if (!preview.files().isEmpty()) {
        lines.add("  firmware state: " + String.join(", ", preview.files()));
      }
      lines.addAll(VmText.excluded("would not revert", preview.excluded()));
      lines.addAll(VmText.plannedChanges(preview.definitionChanges()));
      if (preview.problem() != null) {
        lines.add("  warning: " + preview.problem());
      }
      if (keeping.keepAs != null) {
        lines.add("  the current state would be kept as @" + keeping.keepAs);
      } else if (!preview.images().isEmpty()) {
        lines.add("  the current state would be saved first");
      } else if (preview.discardsChanges()) {
        lines.add(
            "  what was written since the last snapshot "
                + RevertText.fate(preview.recoverableSeconds(), preview.undoProblem()));
      }
      return lines;
    }

    private boolean isConfirmed(Session session, RevertVm request) throws IOException {
      VmRevertPreview preview;
      try {
        // Without a question, the preview only announces the pause of a guest that resumes.
        if (!session.asks() && (toOriginal || restart || !mayResume(session, request))) {
          return true;
        }
        preview = session.call(VmOperations.PREVIEW_REVERT, request);
      } catch (ApiException e) {
        if (!e.is("vm-stranded")) {
          throw e;
        }
        return session.confirmed(e.problem().detail() + ". Moves it to this host, and reverts it.");
      }
      if (!preview.images().isEmpty()) {
        return !session.asks()
            || RevertText.confirmImages(
                session,
                preview.vm(),
                preview.snapshot(),
                preview.images(),
                preview.definitionChanges(),
                preview.effect() == VmRevertEffect.RESTART);
      }
      VmText.announcePause(session, request.vm(), preview.memoryPauseBytes());
      return !preview.needsConfirmation() || session.confirmed(question(preview));
    }

    private static boolean mayResume(Session session, RevertVm request) {
      VmDetails details =
          session.call(VmOperations.SHOW_WITHOUT_SPACE, new VmRequest(request.vm()));
      return details.vm().status() != VmStatus.OFF
          && details.resumableSnapshots().contains(request.snapshot());
    }

    private String question(VmRevertPreview preview) {
      String what =
          switch (preview.effect()) {
            case RESUME -> "Reverts the disks and the memory of " + preview.vm() + " to";
            case RESTART -> "Resets the guest of " + preview.vm() + " and boots it from";
            case NONE, REFUSED -> "Reverts the disks of " + preview.vm() + " to";
          };
      String lost =
          " What was written since the last snapshot "
              + RevertText.fate(preview.recoverableSeconds(), preview.undoProblem())
              + ".";
      String replaced =
          preview.definitionChanges().isEmpty()
              ? ""
              : preview.definitionChanges().stream()
                  .map(DefinitionChange::item)
                  .distinct()
                  .collect(Collectors.joining(", ", " Its definition changes in: ", "."));
      return what
          + " @"
          + preview.snapshot()
          + (preview.fetchFrom() == null ? "." : ", fetched from " + preview.fetchFrom() + ".")
          + (preview.fetchFrom() == null || preview.problem() == null
              ? ""
              : " " + preview.problem())
          + replaced
          + (keeping.keepAs == null ? lost : "");
    }

    private List<String> lines(Session session, List<RevertedVm> vms, String snapshot) {
      List<String> lines = new ArrayList<>();
      vms.forEach(vm -> lines.addAll(lines(vm, snapshot)));
      lines.addAll(RevertText.undoVms(session, vms, keepDefinition ? " --keep-definition" : ""));
      return lines;
    }

    private List<String> lines(RevertedVm reverted, String snapshot) {
      Vm vm = reverted.vm();
      List<String> lines = new ArrayList<>();
      lines.add(
          "vm %s: reverted to @%s in %s%s"
              .formatted(
                  vm.name(),
                  snapshot,
                  Elapsed.human(Duration.of(reverted.durationMicros(), ChronoUnit.MICROS)),
                  switch (reverted.effect()) {
                    case RESUME -> "; guest resumed";
                    case RESTART -> "; guest restarted";
                    case NONE, REFUSED -> "";
                  }));
      lines.addAll(RevertText.images(reverted.images(), true));
      lines.addAll(VmText.excluded("not reverted", vm.excluded()));
      lines.addAll(VmText.changes(reverted.definitionChanges()));
      if (vm.problem() != null) {
        lines.add("  warning: " + vm.problem());
      }
      lines.addAll(NewFile.lines(reverted));
      if (vm.snapshots().stream().anyMatch(each -> each.name().equals(keeping.keepAs))) {
        lines.add("  the previous state is kept as @" + keeping.keepAs);
      }

      if (reverted.resumable()) {
        lines.add(resumeHint(reverted, snapshot));
      }
      return lines;
    }

    private static String resumeHint(RevertedVm reverted, String snapshot) {
      Vm vm = reverted.vm();
      if (reverted.externalStorage()
          || vm.snapshots().stream()
              .anyMatch(
                  each -> each.name().equals(snapshot) && each.kind() == KindOfSnapshot.COMPUTE)) {
        return "  to resume the guest with its memory, start the VM, then run: varve vm revert %s@%s"
            .formatted(vm.name(), snapshot);
      }
      return "  boot the guest, or resume it with its memory: "
          + (VmAddresses.isLibvirt(vm.address()) ? "" : "start QEMU with -incoming defer, then ")
          + "varve vm resume "
          + vm.name();
    }
  }
}
