// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.vm;

import io.varve.api.vm.CloneVm;
import io.varve.api.vm.Consistency;
import io.varve.api.vm.DeleteVmSnapshot;
import io.varve.api.vm.SnapshotVm;
import io.varve.api.vm.TakenVmSnapshot;
import io.varve.api.vm.VmDeletion;
import io.varve.api.vm.VmDeletionPreview;
import io.varve.api.vm.VmSnapshot;
import io.varve.backup.ChunkCache;
import io.varve.backup.Repository;
import io.varve.engine.Copies;
import io.varve.engine.NotFoundException;
import io.varve.engine.ProblemCode;
import io.varve.engine.RefusedException;
import io.varve.engine.VarveException;
import io.varve.engine.model.ExcludedDisk;
import io.varve.engine.model.Keep;
import io.varve.engine.model.PoolKind;
import io.varve.engine.model.PoolView;
import io.varve.engine.model.Schedule;
import io.varve.engine.model.SnapshotKindChoice;
import io.varve.engine.model.SnapshotRemark;
import io.varve.engine.model.VmSnapshotSpec;
import io.varve.engine.recovery.Restores;
import io.varve.engine.recovery.Verifications;
import io.varve.engine.replica.Destination;
import io.varve.engine.text.Names;
import io.varve.engine.view.DirectVms;
import io.varve.engine.view.Internals;
import io.varve.ops.Enums;
import io.varve.ops.OperationContext;
import io.varve.ops.copy.DirectBackup;
import io.varve.ops.copy.DirectUpkeep;
import io.varve.ops.copy.LocalDrive;
import io.varve.ops.machine.VmResults;
import io.varve.ops.peer.Destinations;
import io.varve.ops.pool.CopyPlacement;
import io.varve.ops.repository.RepositoryAccess;
import java.io.IOException;
import java.time.Instant;
import java.time.temporal.ChronoUnit;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.List;
import java.util.Optional;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;

/// A VM whose states are its backups, until a request adopts it.
final class DirectStorage extends InPlaceStorage {
  DirectStorage(String vm, OperationContext context) {
    super(vm, context);
  }

  /// A named snapshot is a backup in each of its repositories that is connected.
  @Override
  public TakenVmSnapshot snapshot(SnapshotVm request, VmSnapshotSpec spec, SnapshotRemark remark)
      throws IOException {
    if (request.adopt()) {
      return super.snapshot(request, spec, remark);
    }

    context.internals().poolsOfVm(vm).forEach(context::concerns);
    if (request.exclude() != null && !request.exclude().isEmpty()) {
      throw new RefusedException(
          ProblemCode.VM_REFUSED,
          "VM '%s' is backed up directly, so its snapshot is a backup of all its disks"
              .formatted(vm),
          "Omit --exclude. To leave a disk out of all backups: varve vm protect %s --exclude DEVICE"
              .formatted(vm));
    }
    if (spec.memory() || spec.kind() == SnapshotKindChoice.COMPUTE) {
      throw new RefusedException(
          ProblemCode.VM_REFUSED,
          "VM '%s' is backed up directly, so its snapshot is a backup, which has no memory or kind"
              .formatted(vm),
          "To move its disks into a pool first, add --adopt. Or omit --memory and --kind.");
    }
    try (DirectUpkeep backups = new DirectUpkeep(context)) {
      return describe(
          spec,
          remark.expires(),
          backups.backUp(
              new DirectBackup.Request(
                  vm, Names.check("snapshot", request.name()), false, remark, spec, false, true)));
    }
  }

  private TakenVmSnapshot describe(
      VmSnapshotSpec spec, @Nullable Instant expires, DirectBackup.Result result) {
    String where =
        result.stored().keySet().stream()
            .map(Destination::toString)
            .collect(Collectors.joining(", "));
    VarveException failure =
        Stream.concat(Stream.ofNullable(result.incomplete()), result.failures().values().stream())
            .findFirst()
            .orElse(null);
    if (failure != null) {
      throw new RefusedException(
          failure.code(),
          "%s@%s is stored in %s, but: %s".formatted(vm, result.name(), where, failure.reason()),
          failure.cure(),
          failure);
    }
    VarveException notQuiesced = result.notQuiesced();
    if (notQuiesced != null && !spec.quiesce()) {
      context.warn(DirectUpkeep.notQuiesced(result.name(), notQuiesced));
    }
    List<String> notes = new ArrayList<>(result.notes());
    notes.add(
        "It is a backup in %s, and stays until %s."
            .formatted(
                where,
                expires == null
                    ? "you delete it"
                    : "the first backup after " + expires.truncatedTo(ChronoUnit.SECONDS)));
    List<ExcludedDisk> excluded = context.varve().vms().show(vm).excluded();
    return new TakenVmSnapshot(
        vm,
        result.name(),
        VmSnapshotResults.asked(spec, result.reached()),
        Enums.convert(result.reached(), Consistency.class),
        0,
        List.of(),
        excluded.stream().map(ExcludedDisk::device).toList(),
        VmResults.excluded(excluded),
        notes,
        true,
        null);
  }

  @Override
  public void backUpWithout(List<Destination> away, LocalSnapshot snapshot) {
    throw DirectUpkeep.unreachable(vm, away);
  }

  @Override
  public Optional<State> newest(@Nullable VmSnapshot snapshot, @Nullable String destination) {
    return Optional.ofNullable(destination)
        .flatMap(this::last)
        .map(backup -> new State(backup.name(), backup.taken(), null))
        .or(() -> super.newest(snapshot, destination));
  }

  private Optional<DirectVms.Backup> last(String to) {
    return context.internals().directVms().last(vm, to);
  }

  @Override
  public Optional<Destination> repositoryOf(String snapshot) throws IOException {
    Internals engine = context.internals();
    if (engine.directVms().leftovers(vm).snapshots().stream()
        .anyMatch(each -> each.name().equals(snapshot))) {
      return Optional.empty();
    }
    for (String to : engine.vmDirectory().destinations(vm)) {
      Destination from = Destinations.parse(to);
      if (from.isRepository() && LocalDrive.absent(context, from).isEmpty()) {
        try (Repository repository = RepositoryAccess.open(context, from.name(), null)) {
          if (repository.list().backups().stream()
              .anyMatch(each -> each.label().equals(vm + "@" + snapshot))) {
            return Optional.of(from);
          }
        }
      }
    }
    throw new NotFoundException(
        ProblemCode.SNAPSHOT_NOT_FOUND,
        "no connected repository has a backup %s@%s".formatted(vm, snapshot),
        "List its backups: varve vm show " + vm);
  }

  @Override
  public boolean survivesAdoption(String snapshot) throws IOException {
    return StateFetch.find(context, vm, snapshot) != null;
  }

  @Override
  public Verifications.Spec withSource(Verifications.Spec test) {
    Destination from =
        context.internals().vmDirectory().destinations(vm).stream()
            .flatMap(to -> Destination.repositoryIn(to).stream())
            .filter(to -> LocalDrive.absent(context, to).isEmpty())
            .findFirst()
            .orElseThrow(() ->
                new NotFoundException(
                    ProblemCode.SNAPSHOT_NOT_FOUND,
                    "VM '%s' is backed up directly, and none of its repositories is connected"
                        .formatted(vm),
                    "Connect one, or name a backup: varve vm verify repo::NAME/%s --pool POOL"
                        .formatted(vm)));
    Restores.Place place = context.internals().restores().placeOf(vm);
    return new Verifications.Spec(
        scratchPool(from),
        vm,
        test.pattern(),
        test.timeout(),
        test.libvirt() == null ? place.libvirt() : test.libvirt(),
        test.exclude(),
        from.name());
  }

  /// The pool for VM disks that has the most free space. That of the records may be on the system
  /// drive.
  private String scratchPool(Destination from) {
    CopyPlacement placement = new CopyPlacement(context);
    return context.internals().poolsWithoutSpace().stream()
        .filter(pool ->
            pool.problem() == null
                && pool.kind() == PoolKind.VIRTUAL
                && !placement.isBackupPool(pool.name()))
        .max(Comparator.comparingLong(pool -> pool.path().toFile().getUsableSpace()))
        .map(PoolView::name)
        .orElseThrow(() ->
            new NotFoundException(
                ProblemCode.POOL_NOT_FOUND,
                "a boot test of VM '%s' restores its backup from %s, and there is no pool for that"
                    .formatted(vm, from),
                "Create one with space for its disks: varve pool create main DIR"));
  }

  /// The transfer would repeat the read.
  @Override
  public void requireSendable(String to, boolean readFailed) {
    if (readFailed && last(to).filter(DirectVms.Backup::current).isEmpty()) {
      throw refusal(to + " has no current backup", "Upkeep tries again.");
    }
  }

  @Override
  public Copies.Snapshotting firstTransfer() {
    return Copies.Snapshotting.UNLESS_SCHEDULED;
  }

  @Override
  public boolean restoresImages(boolean toOriginal) {
    return true;
  }

  @Override
  public void requireClonable(CloneVm request) {
    if (!request.adopt() && !isLocal(request.snapshot())) {
      throw new RefusedException(
          ProblemCode.NOT_ALLOWED_HERE,
          "VM '%s' is backed up directly, and has no disk in a pool".formatted(vm),
          "To move its disks into a pool first, add --adopt. Its backups continue.");
    }
  }

  /// True for a snapshot from the time when it had mirrors.
  private boolean isLocal(@Nullable String snapshot) {
    return context.internals().rollbacks().inspect(vm).snapshots().stream()
        .anyMatch(each -> each.name().equals(snapshot));
  }

  @Override
  public VmDeletionPreview previewDelete(DeleteVmSnapshot request) throws IOException {
    return isLocal(request.snapshot())
        ? super.previewDelete(request)
        : new BackupDeletion(request, context).preview();
  }

  @Override
  public VmDeletion delete(DeleteVmSnapshot request) throws IOException {
    return isLocal(request.snapshot())
        ? super.delete(request)
        : new BackupDeletion(request, context).run();
  }

  /// The backups are its only history.
  @Override
  public @Nullable Keep retentionOfBackups(Schedule schedule) {
    Keep own = schedule.history().destKeep();
    return own != null || schedule.keep().isNone() ? own : schedule.keep();
  }

  @Override
  public List<String> pools() {
    return List.of();
  }

  @Override
  public void adopted() throws IOException {
    ChunkCache.delete(context.home(), context.internals().vmDirectory().id(vm).orElseThrow());
    context.replanProtection(vm);
  }

  @Override
  public String describeUncovered(String disks, boolean one) {
    return "its backups lack the " + disks;
  }

  @Override
  public String describeCovering(boolean one) {
    return "Back %s up".formatted(one ? "it" : "them");
  }

  /// The scheduled backup has usually written everything.
  @Override
  public String describeSent(long bytes) {
    return bytes == 0 ? "" : super.describeSent(bytes);
  }

  @Override
  public Optional<String> describeRemains() {
    return Optional.of("it stays registered; to end only that: varve vm delete " + vm);
  }
}
