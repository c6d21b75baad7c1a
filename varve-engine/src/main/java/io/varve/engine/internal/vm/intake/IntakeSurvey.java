// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.vm.intake;

import io.varve.engine.catalog.SnapshotRow;
import io.varve.engine.internal.access.drift.Drift;
import io.varve.engine.internal.access.drift.Drifts;
import io.varve.engine.internal.access.machine.RegisteredVm;
import io.varve.engine.internal.store.pool.BackingName;
import io.varve.engine.internal.store.pool.Context;
import io.varve.engine.internal.store.state.SavedVmState;
import io.varve.engine.internal.store.state.StateRecord;
import io.varve.engine.internal.store.state.VmStates;
import io.varve.engine.internal.store.tree.FreeNames;
import io.varve.engine.internal.store.tree.OwnFiles;
import io.varve.engine.internal.store.tree.ResolvedDisk;
import io.varve.engine.model.SnapshotKind;
import io.varve.engine.view.VmIntakes;
import io.varve.engine.vm.VmDescription;
import io.varve.engine.vm.VmDisk;
import io.varve.engine.vm.VmState;
import io.varve.engine.vm.VmStorage;
import io.varve.image.words.ShellWord;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.HashSet;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Optional;
import java.util.Set;
import java.util.UUID;
import org.jspecify.annotations.Nullable;

/// What other programs have done to the disks of a VM, and which snapshots an intake makes of it.
/// It changes nothing, and reads no guest data.
public final class IntakeSurvey {
  /// A foreign snapshot on all disks that have it.
  ///
  /// @param states those that are still in foreign files
  /// @param members also those that an interrupted intake has completed
  /// @param own see [ForeignState#ownState]
  record Group(
      String name,
      List<ForeignState> states,
      List<StateRecord.Member> members,
      boolean memory,
      @Nullable SavedVmState own) {
    ForeignState first() {
      return states.getFirst();
    }
  }

  private final Context context;
  final VmDescription vm;
  final VmStorage storage;
  final List<Drift> drifts;
  final Map<String, VmStorage.Drive> drives = new HashMap<>();
  final List<Group> groups = new ArrayList<>();
  final List<String> notes = new ArrayList<>();

  /// The name for the state of a displaced disk.
  final String keptName;

  final List<String> recordNames;
  private final List<String> losses = new ArrayList<>();
  private final Map<String, ResolvedDisk> disks = new LinkedHashMap<>();
  private final Set<String> names = new HashSet<>();

  public IntakeSurvey(Context context, VmDescription vm, VmStorage storage, List<Drift> drifts)
      throws IOException {
    this.context = context;
    this.vm = vm;
    this.storage = storage;
    this.drifts = drifts;
    storage.drives().forEach(drive -> drives.put(drive.disk().device(), drive));
    for (VmDisk device : vm.disks()) {
      Optional<ResolvedDisk> own = Optional.ofNullable(new OwnFiles(context).disk(device.file()));
      drifts.stream()
          .filter(each -> each.device().equals(device))
          .map(Drift::disk)
          .findFirst()
          .or(() -> own)
          .ifPresent(disk -> disks.put(device.device(), disk));
    }
    disks.values().forEach(disk -> snapshots(disk).forEach(row -> names.add(row.name())));
    List<VmStorage.Snapshot> records = parentsFirst(storage.snapshots());
    recordNames = records.stream().map(VmStorage.Snapshot::name).toList();
    Map<Object, List<ForeignState>> bySnapshot = new LinkedHashMap<>();
    for (Drift drift : drifts) {
      for (ForeignState state : ForeignState.of(context, drift, drive(drift).format(), records)) {
        Object key = state.record() != null ? state.record() : List.of(state.name(), state.taken());
        bySnapshot.computeIfAbsent(key, _ -> new ArrayList<>()).add(state);
      }
    }
    for (List<ForeignState> states : bySnapshot.values()) {
      groups.add(group(states, records));
    }
    for (VmStorage.Snapshot record : records) {
      if (!bySnapshot.containsKey(record)) {
        leaveOut(record);
      }
    }
    keptName = FreeNames.derive("before-take-in", names);
  }

  /// It is a loss if libvirt could still revert to one of its files, and the intake deletes that.
  private void leaveOut(VmStorage.Snapshot record) throws IOException {
    List<Path> unclaimed = new ArrayList<>();
    for (Drift drift : drifts) {
      for (Path file : BackingName.chain(drift.device().file()).stream().skip(1).toList()) {
        if (!ForeignState.isFrozen(context, file)
            && groups.stream()
                .flatMap(group -> group.states.stream())
                .noneMatch(each -> each.file().equals(file))) {
          unclaimed.add(file);
        }
      }
    }
    if (record.disks().stream()
        .anyMatch(each -> !each.internal() && unclaimed.contains(each.file()))) {
      losses.add("snapshot '%s', whose file has changed since".formatted(record.name()));
    }
    notes.add(
        "libvirt's snapshot '%s' has no data in these disks. Do not revert to it, and remove it: virsh snapshot-delete --metadata %s %s"
            .formatted(
                record.name(),
                ShellWord.of(vm.identity() == null ? "DOMAIN" : vm.identity().name()),
                ShellWord.of(record.name())));
  }

  /// The drifts that an intake is about.
  public static List<Drift> drifts(Context context, RegisteredVm entry, VmDescription vm)
      throws IOException {
    return entry.hasDefinition()
        ? entry.drifts(context).all(vm.disks(), vm.state()).stream()
            .filter(each -> each.kind() != Drift.Kind.OUTDATED)
            .toList()
        : List.of();
  }

  /// libvirt records whole seconds, which do not order snapshots.
  private static List<VmStorage.Snapshot> parentsFirst(List<VmStorage.Snapshot> records) {
    List<VmStorage.Snapshot> left = new ArrayList<>(records);
    List<VmStorage.Snapshot> sorted = new ArrayList<>();
    while (!left.isEmpty()) {
      sorted.add(
          left.stream()
              .filter(each -> left.stream().noneMatch(other -> other.name().equals(each.parent())))
              .findFirst()
              .orElse(left.getFirst()));
      left.remove(sorted.getLast());
    }
    return sorted;
  }

  private List<SnapshotRow> snapshots(ResolvedDisk disk) {
    return context.read(tx -> tx.snapshots(disk.disk().id())).stream()
        .filter(row -> row.kind() == SnapshotKind.STORAGE)
        .toList();
  }

  Optional<SnapshotRow> snapshot(ResolvedDisk disk, UUID id) {
    return snapshots(disk).stream().filter(row -> row.id().equals(id)).findFirst();
  }

  VmStorage.Drive drive(Drift drift) {
    return Objects.requireNonNull(drives.get(drift.device().device()));
  }

  ResolvedDisk disk(StateRecord.Member member) {
    return Objects.requireNonNull(disks.get(member.device()));
  }

  boolean isOnAllDisks(Group group) {
    return group.members.size() == disks.size();
  }

  boolean isRunning() {
    return vm.state() != VmState.OFF;
  }

  private Group group(List<ForeignState> states, List<VmStorage.Snapshot> records)
      throws IOException {
    ForeignState first = states.getFirst();
    List<StateRecord.Member> members = new ArrayList<>();
    List<SnapshotRow> done = new ArrayList<>();
    disks.forEach((device, disk) -> {
      Optional<UUID> pending =
          states.stream()
              .filter(each -> each.drift().disk().equals(disk))
              .map(ForeignState::id)
              .findFirst();
      UUID id = pending.orElse(ForeignState.id(disk.disk().id(), first.name(), first.taken()));
      Optional<SnapshotRow> row = snapshot(disk, id);
      row.ifPresent(done::add);
      if (pending.isPresent() || row.isPresent()) {
        members.add(new StateRecord.Member(disk.disk().pool(), disk.disk().id(), id, device));
      }
    });
    VmStorage.Snapshot record = first.record();
    boolean inside =
        states.stream().anyMatch(each -> each.inside() != null && each.inside().vmStateSize() > 0);
    SavedVmState own = first.ownState(context).orElse(null);
    boolean saved =
        new VmStates(context)
            .of(members.getFirst().snapshot())
            .map(SavedVmState::memory)
            .isPresent();
    boolean memory = false;
    if (record != null) {
      List<String> lacking =
          record.disks().stream()
              .map(VmStorage.Member::device)
              .filter(device -> members.stream().noneMatch(each -> each.device().equals(device)))
              .toList();
      lacking.forEach(device -> losses.add("%s in snapshot '%s'".formatted(device, record.name())));

      Path file = record.memoryFile();
      boolean overwritten =
          records.stream()
              .skip(records.indexOf(record) + 1L)
              .anyMatch(later -> Objects.equals(later.memoryFile(), file));
      boolean available =
          saved || inside || (file != null && !overwritten && Files.isRegularFile(file));
      // Memory must not be resumed beside a disk that has moved on.
      boolean whole = lacking.isEmpty() && record.whole();
      memory = record.memory() && record.definition() != null && available && whole;
    } else if (own != null) {

      memory =
          (saved || inside)
              && own.definition() != null
              && own.record().disks().size() == members.size();
    }
    if (!memory && (record == null ? inside : record.memory())) {
      losses.add("the memory of snapshot '%s'".formatted(first.name()));
    }
    return new Group(
        done.isEmpty() ? FreeNames.derive(first.name(), names) : done.getFirst().name(),
        states,
        members,
        memory,
        own);
  }

  public List<String> losses() {
    return losses;
  }

  /// The names of libvirt's snapshots that have data in the disks.
  public List<String> recordedSnapshots() {
    return groups.stream()
        .map(Group::first)
        .filter(each -> each.record() != null)
        .map(ForeignState::name)
        .toList();
  }

  /// True if libvirt's records account for every foreign file and snapshot.
  boolean isOnlyRecorded() throws IOException {
    List<ForeignState> states = groups.stream().flatMap(group -> group.states.stream()).toList();
    for (Drift drift : drifts) {
      if ((drift.kind() != Drift.Kind.OVERLAY && drift.kind() != Drift.Kind.INTERNAL)
          || new Drifts(context, List.of()).isRewritten(drift.disk())) {
        return false;
      }
      List<Path> chain = BackingName.chain(drift.device().file());
      for (int i = 1; i <= chain.indexOf(drift.activeFile().toRealPath()); i++) {
        Path file = chain.get(i);
        if (!DiskIntake.isScratch(chain.get(i - 1))
            && states.stream()
                .noneMatch(each -> each.inside() == null && each.file().equals(file))) {
          return false;
        }
      }
    }
    return !states.isEmpty() && states.stream().allMatch(each -> each.record() != null);
  }

  /// The job or the process that is working with the files, if any.
  public Optional<String> user() throws IOException {
    Map<Path, Boolean> shared = new HashMap<>();
    for (Drift drift : drifts) {
      if (isRunning() && storage.hasBlockJob(drift.device().device())) {
        return Optional.of(drift.device().device() + " has a block job");
      }
      for (Path file : BackingName.chain(drift.device().file())) {
        shared.put(file, ForeignState.isFrozen(context, file));
      }
    }
    return FileUsers.user(shared, vm.identity());
  }

  List<VmIntakes.Snapshot> snapshots() {
    return groups.stream()
        .map(group ->
            new VmIntakes.Snapshot(
                group.first().name(),
                group.name,
                group.first().taken(),
                group.memory,
                group.members.stream().map(each -> disk(each).address()).toList()))
        .toList();
  }
}
