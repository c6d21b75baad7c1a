// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.protection.restore;

import io.varve.engine.DiskAddress;
import io.varve.engine.Disks;
import io.varve.engine.Vms;
import io.varve.engine.catalog.SnapshotRow;
import io.varve.engine.internal.access.job.OperationRunner;
import io.varve.engine.internal.access.machine.RegisteredVm;
import io.varve.engine.internal.access.machine.VmConnector;
import io.varve.engine.internal.protection.replication.TreeFetch;
import io.varve.engine.internal.store.journal.Steps;
import io.varve.engine.internal.store.lifecycle.RestoreRow;
import io.varve.engine.internal.store.pool.Context;
import io.varve.engine.internal.store.tree.DiskChanges;
import io.varve.engine.internal.store.tree.ResolvedDisk;
import io.varve.engine.internal.store.tree.Resolver;
import io.varve.engine.internal.vm.mirror.MirrorRelease;
import io.varve.engine.model.SnapshotKindChoice;
import io.varve.engine.model.VmRevertSpec;
import io.varve.engine.model.VmSnapshotSpec;
import io.varve.engine.model.VmView;
import io.varve.engine.recovery.Restores;
import io.varve.engine.replica.ReplicaInventory;
import io.varve.engine.replica.ReplicaReader;
import io.varve.engine.vm.VmFile;
import io.varve.engine.vm.VmGoneException;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Set;
import java.util.UUID;
import org.jspecify.annotations.Nullable;

/// Restores into the disks of an existing VM, and keeps their present state as a snapshot.
///
/// | | `--replace` | `--failback` |
/// |---|---|---|
/// | Disks are matched by | the VM's record ([ReplacedVm]) | [CommonSnapshots] |
/// | The definition is | its own, unless that is lost | the source's |
///
/// A failback stores no row. It reverts the disks atomically, and is simply run again.
final class ExistingDisks implements RestoreTarget {
  private final Attempt attempt;
  private final Restores.Spec spec;
  private final Context context;
  private final DiskOwner owner;
  private final RestorePoint point;
  private final RestoredDisks disks;

  /// The name for the present state.
  private final String kept;

  private ExistingDisks(Attempt attempt, DiskOwner owner, RestorePoint point, String kept) {
    this.attempt = attempt;
    this.spec = attempt.spec();
    this.context = attempt.context();
    this.owner = owner;
    this.point = point;
    this.disks = new RestoredDisks(attempt.dependencies(), spec, point);
    this.kept = kept;
  }

  /// Selects the snapshot of the registered VM, and finds the disk of each replica.
  static ExistingDisks replacing(Attempt attempt) throws IOException {
    ReplacedVm vm = new ReplacedVm(attempt.dependencies(), attempt.overlays());
    VmConnector connector = attempt.dependencies().connector();
    MirrorRelease.requireDomainGone(
        connector, connector.catalog().require(vm.name()), "replace it");
    // An interrupted operation may have left the domain on a layer that has no row yet.
    vm.finishOperations();
    ReplicaInventory inventory = attempt.inventory();
    RestoreRow earlier = attempt.earlier();
    RestorePoint point =
        RestorePoint.select(
            inventory,
            attempt.spec(),
            BackedUpDomain.find(attempt, connector.catalog().require(vm.name()), vm.id()),
            earlier == null ? null : earlier.snapshot());
    List<Restores.Disk> matched =
        vm.match(inventory, point.disks(), earlier == null ? List.of() : earlier.disks());
    return new ExistingDisks(attempt, vm, point.withDisks(matched), "before-restore");
  }

  static ExistingDisks failingBack(Attempt attempt) throws IOException {
    CommonSnapshots match =
        new CommonSnapshots(attempt.dependencies(), attempt.spec(), attempt.inventory());
    return new ExistingDisks(attempt, match, match.point(), "before-failback");
  }

  @Override
  public RestorePoint point() {
    return point;
  }

  @Override
  public RestoreRow.@Nullable Target firstStage() {
    return owner instanceof ReplacedVm ? RestoreRow.Target.EXISTING_VM : null;
  }

  @Override
  public @Nullable String address() {
    return owner.address();
  }

  @Override
  public boolean definesDomain() throws IOException {
    return !(owner instanceof ReplacedVm vm) || vm.lacksDomain();
  }

  @Override
  public @Nullable LostDomain lostDomain() throws IOException {
    return owner instanceof ReplacedVm vm && vm.lacksDomain()
        ? LostDomain.of(attempt.dependencies(), spec, vm, point)
        : null;
  }

  @Override
  public boolean coversAllDisks() {
    return disks.targets().values().containsAll(owner.disks());
  }

  /// A registered VM is on its disks both before and after the restore, so its row tells which.
  private boolean hasFormerState(Steps steps) throws IOException {
    return steps.row().target() != RestoreRow.Target.REPLACED_VM
        && !(owner instanceof ReplacedVm vm && vm.isOnOverlays());
  }

  @Override
  public void check(Steps steps) throws IOException {
    if (!hasFormerState(steps)) {
      return;
    }
    if (!spec.willStop()) {
      owner.requireOff();
    }
    if (owner instanceof ReplacedVm vm) {
      vm.requireSupported(spec.mode());
      disks.check();
    }
    owner.disks().stream()
        .filter(disk -> !disks.targets().containsValue(disk))
        .forEach(disk ->
            attempt.warn(
                "%s is not part of @%s, and stays as it is".formatted(disk, point.name())));
    if (attempt.earlier() == null) {
      attempt.overlays().requireAbsent();
      if (owner instanceof ReplacedVm && !spec.allowDamage()) {
        RestoreFetch.requireUndamaged(attempt.reader(), point);
      }
    }
  }

  @Override
  public TreeFetch tree(ReplicaReader source) {
    TreeFetch tree =
        attempt.dependencies().tree(source, attempt.overlays().poolDir()).into(disks.targets());
    if (owner instanceof CommonSnapshots match) {
      match.limit(tree);
    }
    return tree;
  }

  /// A transfer verifies only its changes, and not the data that this host already had.
  @Override
  public Map<UUID, DiskAddress> fetch(RestoreFetch fetch, ReplicaReader source) throws IOException {
    if (owner instanceof ReplacedVm) {
      disks.verifyBases(fetch.tree(), source);
      return fetch.selected();
    }
    Map<UUID, DiskAddress> copies = fetch.selected();
    // Without a row, nothing would resume the history.
    fetch.history();
    selected(copies).stream().filter(this::had).forEach(fetch.tree()::verify);
    return copies;
  }

  private List<DiskAddress> selected(Map<UUID, DiskAddress> copies) {
    return point.disks().stream()
        .map(disk -> copies.get(disk.snapshot()))
        .filter(Objects::nonNull)
        .toList();
  }

  private OperationRunner operations() {
    return attempt.dependencies().replication().operations();
  }

  private boolean had(DiskAddress disk) {
    return owner.had(operations().look(disk.diskOnly()));
  }

  @Override
  public void write(Steps steps) throws IOException {
    if (!(owner instanceof ReplacedVm vm)) {
      takeSourceDefinition(steps);
      return;
    }
    if (hasFormerState(steps)) {
      keepOwnDefinition(steps, vm);
      context.step("restore", "replaced");
    }
    steps.advance(RestoreRow.Target.REPLACED_VM);
    if (attempt.overlays().exist()) {
      steps.complete();
    } else {
      vm.recordDisks();
    }
  }

  /// Puts the VM on the restored disks, or on overlays.
  private void keepOwnDefinition(Steps steps, ReplacedVm vm) throws IOException {
    RestoreDependencies dependencies = attempt.dependencies();
    boolean live = spec.mode() == Restores.Mode.LIVE || attempt.overlays().exist();
    new MirrorRelease(
            context, dependencies.connector(), operations(), dependencies.replication().revert())
        .takeOver(spec.name(), "replace it");
    disks.salvage(attempt.reader());
    if (!disks.withoutSnapshots().isEmpty()) {
      keep(false);
    }
    Map<UUID, DiskAddress> copies = live ? Map.of() : steps.fetch();
    // A live restore starts the guest before any disk is reverted.
    vm.renewGenerationId();
    StoredMachine machine = steps.machine();
    List<VmFile> firmware = machine == null ? disks.firmwareOf(copies) : machine.files();
    boolean whole = keep(false);
    context.step("restore", "firmware");
    vm.saveFirmware();
    vm.installFirmware(firmware, whole);
    context.step("restore", "installed");
    List<Path> files = live ? steps.createOverlays() : steps.revertAll();
    context.step("restore", "define");
    if (vm.lacksDomain()) {
      steps.define(files);
      if (!live) {
        steps.restoreAutostart();
      }
    } else if (live) {
      vm.enterOverlays(byDevice(files));
    } else {
      vm.pointAt(byDevice(files));
    }
    vm.recordFiles();
  }

  private Map<String, Path> byDevice(List<Path> files) {
    Map<String, Path> byDevice = new HashMap<>();
    for (int i = 0; i < files.size(); i++) {
      byDevice.put(point.disks().get(i).device(), files.get(i));
    }
    return byDevice;
  }

  /// The generation rises afterwards: until then, this host cannot move the replica.
  private void takeSourceDefinition(Steps steps) throws IOException {
    List<DiskAddress> targets = selected(steps.fetch());
    context.step("failback", "revert");
    keep(true);
    if (!revertWholeVm(targets)) {
      steps.revertAll();
      if (owner.name() != null && steps.machine() == null) {
        attempt.warn(
            "the list of disks, the UEFI variables and the TPM state of VM '%s' stay as they are"
                .formatted(owner.name()));
      }
    }
    if (steps.machine() != null) {
      Disks all = attempt.dependencies().services().disks();
      steps.define(targets.stream().map(each -> all.path(each.diskOnly())).toList());
    }
    context.step("failback", "generation");
  }

  /// Returns false, and changes nothing, if there is no VM, if it has gained or lost a disk, or if
  /// the targets are snapshots of single disks.
  private boolean revertWholeVm(List<DiskAddress> targets) throws IOException {
    String name = owner.name();
    if (name == null
        || targets.size() < point.disks().size()
        || !Set.copyOf(owner.disks()).equals(Set.copyOf(disks.targets().values()))
        || targets.stream().map(Resolver::snapshotName).distinct().count() > 1) {
      return false;
    }
    Vms vms = attempt.dependencies().services().vms();
    VmView before = vms.show(name);
    String snapshot = Resolver.snapshotName(targets.getFirst());
    if (before.snapshots().stream()
        .filter(each -> each.name().equals(snapshot) && each.problem() == null)
        .noneMatch(each -> each.ids().size() == targets.size() && each.excluded().isEmpty())) {
      return false;
    }
    if (hasMarkedDisk(before)) {
      return false;
    }
    String problem = vms.revert(name, snapshot, VmRevertSpec.DISCARD.keepingDefinition()).problem();
    if (problem != null && !problem.equals(before.problem())) {
      attempt.warn(problem);
    }
    return true;
  }

  /// A revert of the VM would leave out a disk that is marked `snapshot='no'`.
  private boolean hasMarkedDisk(VmView vm) throws IOException {
    VmConnector connector = attempt.dependencies().connector();
    RegisteredVm entry = connector.catalog().require(vm.name());
    try {
      Set<String> marked =
          entry.hasDefinition()
              ? connector.view().read(entry).description().noSnapshot()
              : Set.of();
      return vm.disks().stream().anyMatch(it -> it.disk() != null && marked.contains(it.device()));
    } catch (VmGoneException _) {
      return false;
    }
  }

  /// Keeps what the disks have as a snapshot. Returns true if it is one of the whole VM.
  ///
  /// @param definition is about to be replaced, so even unchanged disks need that snapshot
  private boolean keep(boolean definition) throws IOException {
    // The copy may have taken hours.
    owner.requireOff();
    List<DiskAddress> readable =
        disks.existing().stream()
            .filter(disk ->
                operations()
                    .opening(
                        disk, found -> owner.had(found) && Files.exists(disks.activeFile(found))))
            .toList();
    List<DiskAddress> unsaved =
        new ArrayList<>(
            readable.stream()
                .filter(disk -> definition || !operations().opening(disk, this::isSaved))
                .toList());
    String vm = owner.name();
    String name = disks.freeName(kept, owner.disks());
    boolean whole =
        vm != null && !unsaved.isEmpty() && (definition || readable.containsAll(owner.disks()));
    List<String> taken = new ArrayList<>();
    if (vm != null && whole) {
      attempt
          .dependencies()
          .services()
          .vms()
          .snapshot(vm, name, VmSnapshotSpec.FORCED.withKind(SnapshotKindChoice.STORAGE))
          .disks()
          .forEach(each -> unsaved.remove(DiskAddress.parseDisk(each.disk())));
      taken.add(vm + "@" + name);
    }
    for (DiskAddress disk : unsaved) {
      disks.snapshot(disk, name);
      taken.add(disk.at(name).toString());
    }
    if (definition) {
      attempt.warn("the state that this host had is kept as @" + name);
    } else {
      taken.forEach(each -> attempt.warn("the former state is kept as " + each));
    }
    return whole;
  }

  /// True if the disk equals the restored snapshot, or one that an earlier attempt has kept.
  /// Retention may delete any other.
  private boolean isSaved(ResolvedDisk disk) throws IOException {
    for (SnapshotRow row : context.read(tx -> tx.snapshots(disk.disk().id()))) {
      if ((row.name().startsWith(kept) || row.name().equals(point.name()))
          && DiskChanges.equalsSnapshot(context, disk, row)) {
        return true;
      }
    }
    return false;
  }

  /// While the guest is on overlays, the active layer has at most an unfinished copy of its writes.
  /// Otherwise, it may have been started since its state was kept.
  @Override
  public Path revert(DiskAddress snapshot) throws IOException {
    String keepAs = attempt.overlays().exist() ? null : disks.freeName(kept, List.of());
    return disks.revert(snapshot, keepAs, had(snapshot));
  }

  @Override
  public void register(String address) throws IOException {
    if (owner instanceof ReplacedVm vm) {
      vm.recordDisks();
    }
  }

  @Override
  public boolean resetErrorPolicy() throws IOException {
    return owner instanceof ReplacedVm vm && vm.resetErrorPolicy();
  }
}
