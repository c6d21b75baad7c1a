// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.vm.core;

import io.varve.engine.AlreadyExistsException;
import io.varve.engine.DiskAddress;
import io.varve.engine.NotFoundException;
import io.varve.engine.ProblemCode;
import io.varve.engine.RefusedException;
import io.varve.engine.history.Descent;
import io.varve.engine.history.Timestamps;
import io.varve.engine.internal.access.machine.VmCatalog;
import io.varve.engine.internal.disk.space.SnapshotViews;
import io.varve.engine.internal.store.lifecycle.MirrorRow;
import io.varve.engine.internal.store.lifecycle.RemarkRow;
import io.varve.engine.internal.store.pool.Context;
import io.varve.engine.internal.store.pool.Problems;
import io.varve.engine.internal.store.state.SavedVmState;
import io.varve.engine.internal.store.state.StateRecord;
import io.varve.engine.internal.store.state.VmStates;
import io.varve.engine.internal.store.tree.ResolvedDisk;
import io.varve.engine.internal.store.tree.Resolver;
import io.varve.engine.internal.vm.core.VmSnapshot.Member;
import io.varve.engine.model.Consistency;
import io.varve.engine.model.SnapshotKind;
import io.varve.engine.model.VmSnapshotView;
import io.varve.image.storage.FileAccess;
import io.varve.image.storage.FileStorage;
import io.varve.image.storage.LockMode;
import java.io.IOException;
import java.nio.file.Path;
import java.time.Instant;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.UUID;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;

/// The snapshots of VMs. Each is a [StateRecord], which lists its disks' snapshots by id. Disk
/// snapshots that merely share a name are not one, but a VM with one disk has all of that disk's.
public final class VmSnapshots {
  private final Context context;
  private final SnapshotViews snapshotViews;
  private final VmStates states;

  public VmSnapshots(Context context, SnapshotViews snapshotViews) {
    this.context = context;
    this.snapshotViews = snapshotViews;
    this.states = new VmStates(context);
  }

  private VmSnapshotResolver resolver(List<ResolvedDisk> disks) {
    return new VmSnapshotResolver(context, snapshotViews, disks);
  }

  private Set<UUID> idOf(String vm) throws IOException {
    return new VmCatalog(context).id(vm).map(Set::of).orElse(Set.of());
  }

  /// The VM's snapshots, oldest first, including the incomplete ones.
  ///
  /// @param byMember the result of [#byMember], which can be reused for all VMs of a list
  List<VmSnapshotView> of(String vm, List<ResolvedDisk> disks, Map<UUID, SavedVmState> byMember)
      throws IOException {
    if (disks.isEmpty()) {
      return List.of();
    }
    VmSnapshotResolver resolver = resolver(disks);
    List<VmSnapshotView> complete = new ArrayList<>();
    List<VmSnapshotView> incomplete = new ArrayList<>();
    Map<UUID, String> names = new HashMap<>();
    boolean inPlace = isMirror(disks.getFirst());
    for (VmSnapshot snapshot : resolver.all(idOf(vm), byMember).values()) {
      // Those of the disks that a release has left behind return with the next adoption.
      if (inPlace && snapshot.members().stream().noneMatch(member -> isMirror(member.disk()))) {
        continue;
      }
      Map<String, UUID> ids = new LinkedHashMap<>();
      for (Member member : snapshot.members()) {
        ids.put(member.disk().address(), member.id());
        names.put(member.id(), snapshot.name());
      }
      String problem = problem(snapshot, disks);
      Coverage coverage = coverage(snapshot, disks);
      (problem == null ? complete : incomplete)
          .add(
              view(snapshot, problem)
                  .withIds(ids)
                  .withDisks(
                      coverage.excluded.stream()
                          .filter(disk -> snapshot.deletedFrom(List.of(disk)).isEmpty())
                          .map(ResolvedDisk::address)
                          .toList(),
                      coverage.detached));
    }

    List<List<String>> sequences = new ArrayList<>();
    for (ResolvedDisk disk : disks) {
      sequences.add(
          resolver.of(disk).keySet().stream()
              .flatMap(id -> Stream.ofNullable(names.get(id)))
              .toList());
    }
    return Descent.merge(
        Stream.concat(inTree(disks, complete).stream(), incomplete.stream()).toList(),
        VmSnapshotView::name,
        sequences,
        VmSnapshotView::created);
  }

  private boolean isMirror(ResolvedDisk disk) {
    return MirrorRow.of(context, disk.disk()).isPresent();
  }

  /// Why the VM cannot be reverted to a snapshot, or null.
  private @Nullable String problem(VmSnapshot snapshot, List<ResolvedDisk> disks) {
    List<StateRecord.Member> deleted = snapshot.deletedFrom(disks);
    if (!deleted.isEmpty()) {
      return deleted.stream()
          .map(this::nameOf)
          .collect(Collectors.joining(", ", "the snapshot was deleted on ", ""));
    }
    return snapshot.misnamed().isEmpty()
        ? null
        : snapshot.misnamed().stream()
            .map(member -> member.address().toString())
            .collect(Collectors.joining(", ", "a part of the snapshot has another name: ", ""));
  }

  /// How a snapshot relates to the disks that the VM has now. Each member has the snapshot's name.
  ///
  /// @param disks those that are part of it; empty if the VM has none of them any more
  /// @param excluded those that are not, such as disks added since
  /// @param detached disks that are part of it, and that the VM no longer has
  /// @param members the disk snapshots that exist, with their devices, including the detached ones
  /// @param missing the detached members that were deleted, or whose pool is not available
  record Coverage(
      @Nullable SavedVmState state,
      List<ResolvedDisk> disks,
      List<ResolvedDisk> excluded,
      List<String> detached,
      List<Member> members,
      List<StateRecord.Member> missing) {}

  /// @throws NotFoundException if the VM has no such snapshot, or if one of its disks lacks it
  /// @throws RefusedException if its members have different names
  Coverage coverage(String vm, List<ResolvedDisk> disks, String name) throws IOException {
    VmSnapshot snapshot = require(vm, disks, name);
    List<StateRecord.Member> deleted = snapshot.deletedFrom(disks);
    if (!deleted.isEmpty()) {
      throw new NotFoundException(
          ProblemCode.SNAPSHOT_NOT_FOUND,
          "VM '%s' has no snapshot '%s' on %s"
              .formatted(
                  vm, name, deleted.stream().map(this::nameOf).collect(Collectors.joining(", "))),
          "Shut the VM down and revert the other disks one by one: varve snapshot revert "
              + snapshot.members().getFirst().address());
    }
    if (!snapshot.misnamed().isEmpty()) {
      throw new RefusedException(
          ProblemCode.VM_REFUSED,
          "%s@%s cannot be used, because %s".formatted(vm, name, problem(snapshot, disks)),
          "Give all parts one name: varve snapshot rename %s@%s %<s".formatted(vm, name));
    }
    return coverage(snapshot, disks);
  }

  private Coverage coverage(VmSnapshot snapshot, List<ResolvedDisk> disks) {
    List<StateRecord.Member> missing = new ArrayList<>(snapshot.missing());
    missing.removeAll(snapshot.deletedFrom(disks));
    return new Coverage(
        snapshot.state(),
        disks.stream().filter(disk -> snapshot.on(disk).isPresent()).toList(),
        disks.stream().filter(disk -> snapshot.on(disk).isEmpty()).toList(),
        Stream.concat(
                snapshot.members().stream()
                    .filter(member -> !member.isOn(disks))
                    .map(member -> member.disk().address()),
                missing.stream().map(this::nameOf))
            .toList(),
        snapshot.members(),
        missing);
  }

  /// The VM's snapshot of this name, which may be incomplete.
  Optional<VmSnapshot> find(String vm, List<ResolvedDisk> disks, String name) throws IOException {
    return disks.isEmpty()
        ? Optional.empty()
        : Optional.ofNullable(resolver(disks).all(idOf(vm), byMember()).get(name));
  }

  /// The names of the VM's snapshots if it has none of their disks any more.
  public Set<String> namesWithoutDisks(String vm) throws IOException {
    return resolver(List.of()).all(idOf(vm), byMember()).keySet();
  }

  /// Like [#find].
  ///
  /// @throws NotFoundException if there is none
  VmSnapshot require(String vm, List<ResolvedDisk> disks, String name) throws IOException {
    Optional<VmSnapshot> found = find(vm, disks, name);
    if (found.isPresent()) {
      return found.get();
    }
    List<String> single =
        resolver(disks).current().stream()
            .filter(member -> member.name().equals(name))
            .map(member -> member.address().toString())
            .toList();
    String reason = "VM '%s' has no snapshot '%s'".formatted(vm, name);
    throw new NotFoundException(
        ProblemCode.SNAPSHOT_NOT_FOUND,
        single.isEmpty()
            ? reason
            : "%s, only snapshots of single disks: %s".formatted(reason, String.join(", ", single)),
        single.isEmpty()
            ? "List its snapshots: varve vm show " + vm
            : "Use them one by one, as in: varve snapshot revert " + single.getFirst());
  }

  /// Call before a snapshot is taken. Its name may be in use on disks that it does not include.
  ///
  /// @throws AlreadyExistsException if the VM has a snapshot of this name
  void prepare(String vm, List<ResolvedDisk> disks, String name) throws IOException {
    requireFree(vm, disks, name);
    writeRecords(vm, disks);
  }

  void requireFree(String vm, List<ResolvedDisk> disks, String name) throws IOException {
    if (find(vm, disks, name).isPresent()) {
      throw new AlreadyExistsException(
          ProblemCode.SNAPSHOT_EXISTS,
          "VM '%s' already has a snapshot '%s'".formatted(vm, name),
          "Choose another name.");
    }
  }

  /// Gives the [UnrecordedSnapshots] of a VM their records, unless that has been done.
  public void writeRecords(String vm, List<ResolvedDisk> disks) throws IOException {
    UnrecordedSnapshots unrecorded = new UnrecordedSnapshots(context);
    if (disks.size() > 1 && !unrecorded.isDone(disks)) {
      unrecorded.record(
          vm,
          new VmCatalog(context).id(vm).orElse(null),
          disks,
          unrecorded.find(disks, resolver(disks).current(), byMember().keySet()));
    }
  }

  /// The saved states of all VMs, by the id of each of their snapshots.
  Map<UUID, SavedVmState> byMember() throws IOException {
    Map<UUID, SavedVmState> byMember = new LinkedHashMap<>();
    for (SavedVmState state : states.all()) {
      state.record().disks().forEach(member -> byMember.put(member.snapshot(), state));
    }
    return byMember;
  }

  /// A snapshot's place in the tree is decided by the disks that are part of it.
  private List<VmSnapshotView> inTree(List<ResolvedDisk> disks, List<VmSnapshotView> views)
      throws IOException {
    Map<String, StateLine> lines = new LinkedHashMap<>();
    for (ResolvedDisk disk : disks) {
      lines.put(disk.address(), StateLine.of(context, snapshotViews, disk));
    }
    Map<String, List<String>> excluded = new HashMap<>();
    views.forEach(view -> excluded.put(view.name(), view.excluded()));
    String currentName = StateLine.common(lines, excluded, null);
    return views.stream()
        .map(view ->
            view.on(
                StateLine.common(lines, excluded, view.name()), view.name().equals(currentName)))
        .collect(Collectors.toCollection(ArrayList::new));
  }

  /// The group snapshot that a disk's snapshot is part of.
  Optional<RemarkRow.Group> group(ResolvedDisk disk, String name) {
    return context.read(tx ->
        tx.snapshot(disk.disk().id(), name)
            .map(row -> RemarkRow.of(tx, disk.disk(), row.id()).group()));
  }

  /// Omits the VMs of pools that the caller may not see.
  private List<String> groupNames(ResolvedDisk disk, String name) {
    VmCatalog catalog = new VmCatalog(context);
    return group(disk, name).map(RemarkRow.Group::vms).orElse(List.of()).stream()
        .filter(vm -> Problems.guard(() -> catalog.isVisible(vm)))
        .toList();
  }

  /// True if this disk has a snapshot of that name.
  boolean has(ResolvedDisk disk, String name) throws IOException {
    return names(disk).contains(name);
  }

  Set<String> names(ResolvedDisk disk) throws IOException {
    return resolver(List.of(disk)).current().stream().map(Member::name).collect(Collectors.toSet());
  }

  /// The address of the member's disk, or its device name if the disk was deleted.
  private String nameOf(StateRecord.Member member) {
    return VmSnapshotResolver.diskOf(context, member)
        .map(ResolvedDisk::address)
        .orElse(member.device().isEmpty() ? "a disk that was deleted" : member.device());
  }

  private long memoryInside(VmSnapshot snapshot) throws IOException {
    if (snapshot.kind() != SnapshotKind.COMPUTE) {
      return 0;
    }
    try {
      List<ResolvedDisk> disks = snapshot.members().stream().map(Member::disk).toList();
      return SavedInside.of(context, disks, snapshot.name()).memoryBytes();
    } catch (NotFoundException | RefusedException _) {
      // It was deleted meanwhile, or several snapshots in one image have this name.
      return 0;
    }
  }

  private VmSnapshotView view(VmSnapshot snapshot, @Nullable String problem) throws IOException {
    Member first = snapshot.members().getFirst();
    long inside = problem == null ? memoryInside(snapshot) : 0;
    SavedVmState state = snapshot.state();
    VmSnapshotView view;
    if (state == null) {
      Consistency reached = inside > 0 ? Consistency.MEMORY : null;
      view =
          new VmSnapshotView(
              first.name(),
              first.taken(),
              reached,
              reached,
              inside,
              List.of(),
              null,
              null,
              null,
              false);
    } else {
      StateRecord record = state.record();
      Path memory = state.memory();
      view =
          new VmSnapshotView(
                  first.name(),
                  Timestamps.corrected(Instant.ofEpochMilli(record.takenMillis()), first.taken()),
                  record.asked(),
                  record.reached(),
                  memory == null ? inside : allocated(memory),
                  record.files().stream().map(file -> file.name()).toList(),
                  record.program(),
                  problem,
                  null,
                  false)
              .withGroup(groupNames(first.disk(), first.name()));
    }
    return problem == null ? view.withKind(snapshot.kind()) : view;
  }

  private static long allocated(Path file) throws IOException {
    try (FileStorage open = FileStorage.open(file, FileAccess.READ_ONLY, LockMode.FORCE_SHARE)) {
      return open.allocatedBytes();
    }
  }

  /// The saved state of a VM's snapshot; empty if it has none, or is incomplete.
  ///
  /// @param disks some or all disks of the VM
  Optional<SavedVmState> state(List<ResolvedDisk> disks, String name) throws IOException {
    Set<UUID> owners =
        new VmCatalog(context)
            .having(disks.stream().map(disk -> disk.disk().id()).toList()).stream()
                .flatMap(vm -> Stream.ofNullable(vm.vmId()))
                .collect(Collectors.toSet());
    return Optional.ofNullable(resolver(disks).all(owners, byMember()).get(name))
        .filter(snapshot -> problem(snapshot, disks) == null)
        .map(VmSnapshot::state);
  }

  /// The saved states of the VM snapshots that have this name on any of these disks, in their
  /// order.
  List<SavedVmState> states(List<ResolvedDisk> disks, String name) throws IOException {
    Map<UUID, SavedVmState> byMember = byMember();
    return resolver(disks).current().stream()
        .filter(member -> member.name().equals(name))
        .flatMap(member -> Stream.ofNullable(byMember.get(member.id())))
        .filter(SavedVmState::isOfWholeVm)
        .distinct()
        .toList();
  }

  /// Like [#state], also if the snapshot was renamed or deleted on some of the disks.
  Optional<SavedVmState> firstState(List<ResolvedDisk> disks, String name) throws IOException {
    return states(disks, name).stream().findFirst();
  }

  /// The current name of a disk's snapshot; empty if the disk does not have it.
  Optional<String> nameOf(ResolvedDisk disk, UUID snapshot) throws IOException {
    return Optional.ofNullable(resolver(List.of(disk)).of(disk).get(snapshot)).map(Member::name);
  }

  /// The VM snapshot that a disk's snapshot belongs to.
  Optional<VmSnapshotView> of(DiskAddress address) throws IOException {
    ResolvedDisk owner = new Resolver(context).disk(address.diskOnly());
    SavedVmState state = states.of(snapshotViews.show(owner, address).id()).orElse(null);
    VmSnapshot snapshot = state == null ? null : resolver(List.of(owner)).resolve(state);
    return snapshot == null || snapshot.members().isEmpty()
        ? Optional.empty()
        : Optional.of(view(snapshot, null));
  }
}
