// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.vm.core;

import io.varve.engine.DiskAddress;
import io.varve.engine.NotFoundException;
import io.varve.engine.ProblemCode;
import io.varve.engine.RefusedException;
import io.varve.engine.catalog.DiskRow;
import io.varve.engine.catalog.PoolRow;
import io.varve.engine.catalog.SnapshotRow;
import io.varve.engine.history.Descent;
import io.varve.engine.history.Timestamps;
import io.varve.engine.internal.access.machine.VmCatalog;
import io.varve.engine.internal.disk.space.SnapshotViews;
import io.varve.engine.internal.store.lifecycle.RemarkRow;
import io.varve.engine.internal.store.pool.Context;
import io.varve.engine.internal.store.pool.PoolDirectory;
import io.varve.engine.internal.store.pool.Problems;
import io.varve.engine.internal.store.state.SavedVmState;
import io.varve.engine.internal.store.state.StateRecord;
import io.varve.engine.internal.store.state.VmStates;
import io.varve.engine.internal.store.tree.ResolvedDisk;
import io.varve.engine.internal.store.tree.Resolver;
import io.varve.engine.model.Consistency;
import io.varve.engine.model.SnapshotKind;
import io.varve.engine.model.SnapshotView;
import io.varve.engine.model.VmSnapshotView;
import io.varve.image.storage.FileAccess;
import io.varve.image.storage.FileStorage;
import io.varve.image.storage.LockMode;
import java.io.IOException;
import java.nio.file.Path;
import java.time.Instant;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.HashSet;
import java.util.LinkedHashMap;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Optional;
import java.util.Set;
import java.util.UUID;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;

/// Groups the snapshots of a VM's disks into VM snapshots.
public final class VmSnapshots {
  private final Context context;
  private final SnapshotViews snapshotViews;
  private final VmStates states;

  /// A snapshot of one disk.
  private record Named(UUID id, String name, Instant when, SnapshotKind kind) {}

  public VmSnapshots(Context context, SnapshotViews snapshotViews) {
    this.context = context;
    this.snapshotViews = snapshotViews;
    this.states = new VmStates(context);
  }

  /// The VM's snapshots, oldest first. They include names that all disks have, VM snapshots that do
  /// not cover some current disks, and VM snapshots that were deleted from some of their disks.
  ///
  /// @param byMember the result of [#byMember], which can be reused for all VMs of a list
  List<VmSnapshotView> of(List<ResolvedDisk> disks, Map<UUID, SavedVmState> byMember)
      throws IOException {
    if (disks.isEmpty()) {
      return List.of();
    }
    List<Map<String, Named>> own = named(disks);
    Map<String, Named> names = new LinkedHashMap<>();
    own.forEach(each -> each.forEach(names::putIfAbsent));
    Set<SavedVmState> shown = new HashSet<>();
    List<VmSnapshotView> views = new ArrayList<>();
    for (Named named : names.values()) {
      Coverage coverage = coverage(disks, own, byMember, named.name);
      SavedVmState state = coverage == null ? null : coverage.state;
      SnapshotKind kind = kind(own, named.name);
      long memory = coverage == null ? 0 : memoryInside(coverage.disks, named.name, kind);
      if (coverage != null && state == null) {
        views.add(plain(named, memory).withKind(kind));
      } else if (coverage != null && state != null) {
        shown.add(state);
        views.add(
            view(state, named.name, named.when, null, memory)
                .withKind(kind)
                .withGroup(groupNames(coverage.disks.getFirst(), named.name))
                .withDisks(
                    coverage.excluded.stream().map(ResolvedDisk::address).toList(),
                    coverage.detached));
      }
    }
    views = inTree(disks, views);
    Set<UUID> existing = new LinkedHashSet<>();
    own.forEach(each -> each.values().forEach(named -> existing.add(named.id)));
    for (SavedVmState state :
        existing.stream().map(byMember::get).filter(Objects::nonNull).distinct().toList()) {
      String lost = shown.contains(state) ? null : lost(state, existing);
      if (lost != null) {
        views.add(view(state, state.record().name(), null, lost, 0));
      }
    }
    return Descent.merge(
        views.stream().map(view -> view.withIds(idsByDisk(disks, own, byMember, view))).toList(),
        VmSnapshotView::name,
        own.stream().map(Map::keySet).toList(),
        VmSnapshotView::created);
  }

  private Map<String, UUID> idsByDisk(
      List<ResolvedDisk> disks,
      List<Map<String, Named>> own,
      Map<UUID, SavedVmState> byMember,
      VmSnapshotView view) {
    Map<String, UUID> ids = new LinkedHashMap<>();
    for (int i = 0; i < disks.size(); i++) {
      Named named = own.get(i).get(view.name());
      if (named != null) {
        ids.put(disks.get(i).address(), named.id);
      }
    }
    SavedVmState state =
        view.detached().isEmpty() ? null : byMember.get(ids.values().iterator().next());
    if (state != null) {
      for (StateRecord.Member member : state.record().disks()) {
        if (context
            .read(tx -> tx.snapshot(member.disk(), view.name()))
            .filter(row -> row.id().equals(member.snapshot()))
            .isPresent()) {
          ids.put(nameOf(member), member.snapshot());
        }
      }
    }
    return ids;
  }

  /// How a snapshot relates to the disks that the VM has now.
  ///
  /// @param disks those that are part of it
  /// @param excluded those that are not, such as disks added since
  /// @param detached disks that are part of it, and that the VM no longer has
  record Coverage(
      @Nullable SavedVmState state,
      List<ResolvedDisk> disks,
      List<ResolvedDisk> excluded,
      List<String> detached) {}

  /// @throws NotFoundException if the VM has no such snapshot
  Coverage coverage(String vm, List<ResolvedDisk> disks, String name) throws IOException {
    List<Map<String, Named>> own = named(disks);
    Coverage coverage = coverage(disks, own, byMember(), name);
    if (coverage != null) {
      return coverage;
    }
    List<String> with = new ArrayList<>();
    List<String> without = new ArrayList<>();
    for (int i = 0; i < disks.size(); i++) {
      (own.get(i).containsKey(name) ? with : without).add(disks.get(i).address());
    }
    throw new NotFoundException(
        ProblemCode.SNAPSHOT_NOT_FOUND,
        with.isEmpty()
            ? "VM '%s' has no snapshot '%s'".formatted(vm, name)
            : "VM '%s' has no snapshot '%s' on %s".formatted(vm, name, String.join(", ", without)),
        with.isEmpty()
            ? "List its snapshots: varve vm show " + vm
            : "Shut the VM down and revert the other disks one by one: varve snapshot revert %s@%s"
                .formatted(with.getFirst(), name));
  }

  /// Null if some disks lack the snapshot, and no record shows that it was taken without them.
  private @Nullable Coverage coverage(
      List<ResolvedDisk> disks,
      List<Map<String, Named>> own,
      Map<UUID, SavedVmState> byMember,
      String name)
      throws IOException {
    Set<UUID> ids = ids(own, name);
    Set<UUID> current = disks.stream().map(disk -> disk.disk().id()).collect(Collectors.toSet());
    boolean everywhere = own.stream().allMatch(each -> each.containsKey(name));
    SavedVmState state =
        ids.stream().map(byMember::get).filter(Objects::nonNull).findFirst().orElse(null);
    boolean matches = state != null && members(state).containsAll(ids);
    List<String> detached = new ArrayList<>();
    for (StateRecord.Member member :
        state == null ? List.<StateRecord.Member>of() : state.record().disks()) {
      if (!ids.contains(member.snapshot())) {
        // The VM has the disk, so its snapshot was deleted or renamed.
        matches &= !current.contains(member.disk());
        detached.add(nameOf(member));
      }
    }
    if (state == null || !matches || (!everywhere && !state.isOfWholeVm())) {
      return everywhere ? new Coverage(null, disks, List.of(), List.of()) : null;
    }
    List<ResolvedDisk> with = new ArrayList<>();
    List<ResolvedDisk> without = new ArrayList<>();
    for (int i = 0; i < disks.size(); i++) {
      (own.get(i).containsKey(name) ? with : without).add(disks.get(i));
    }
    return new Coverage(state, with, without, detached);
  }

  /// The saved states of all VMs, by the id of each of their snapshots.
  Map<UUID, SavedVmState> byMember() throws IOException {
    Map<UUID, SavedVmState> byMember = new LinkedHashMap<>();
    for (SavedVmState state : states.all()) {
      members(state).forEach(member -> byMember.put(member, state));
    }
    return byMember;
  }

  private List<Map<String, Named>> named(List<ResolvedDisk> disks) throws IOException {
    List<Map<String, Named>> own = new ArrayList<>();
    for (ResolvedDisk disk : disks) {
      own.add(named(disk));
    }
    return own;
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
    return named(disk).containsKey(name);
  }

  Set<String> names(ResolvedDisk disk) throws IOException {
    return named(disk).keySet();
  }

  private Map<String, Named> named(ResolvedDisk disk) throws IOException {
    Map<String, Named> named = new LinkedHashMap<>();
    if (disk.poolDir().virtual()) {
      for (SnapshotRow row : context.read(tx -> tx.snapshots(disk.disk().id()))) {
        Instant date = context.read(tx -> RemarkRow.dateOf(tx, disk.disk().pool(), row));
        named.put(row.name(), new Named(row.id(), row.name(), date, row.kind()));
      }
    } else {
      for (SnapshotView view : snapshotViews.list(disk)) {
        named.put(view.name(), new Named(view.id(), view.name(), view.created(), view.kind()));
      }
    }
    return named;
  }

  private static Set<UUID> ids(List<Map<String, Named>> disks, String name) {
    Set<UUID> ids = new HashSet<>();
    for (Map<String, Named> disk : disks) {
      Named named = disk.get(name);
      if (named != null) {
        ids.add(named.id);
      }
    }
    return ids;
  }

  private static Set<UUID> members(SavedVmState state) {
    return state.record().disks().stream()
        .map(StateRecord.Member::snapshot)
        .collect(Collectors.toSet());
  }

  /// Describes the disks from which a VM snapshot was deleted; null if it is complete, or belongs
  /// to other disks.
  private @Nullable String lost(SavedVmState state, Set<UUID> existing) {

    List<String> without =
        state.record().disks().stream()
            .filter(member -> !existing.contains(member.snapshot()))
            .map(this::nameOf)
            .toList();
    return without.isEmpty() || without.size() == state.record().disks().size()
        ? null
        : "the snapshot was deleted on " + String.join(", ", without);
  }

  /// The address of the member's disk, or its device name if the disk was deleted.
  private String nameOf(StateRecord.Member member) {
    DiskRow disk = context.read(tx -> tx.disk(member.disk())).orElse(null);
    PoolRow pool = disk == null ? null : context.read(tx -> tx.pool(disk.pool())).orElse(null);
    if (disk != null && pool != null) {
      return new ResolvedDisk(new PoolDirectory(pool), disk).address();
    }
    return member.device().isEmpty() ? "a disk that was deleted" : member.device();
  }

  /// Null if it differs between the disks.
  private static @Nullable SnapshotKind kind(List<Map<String, Named>> disks, String name) {
    List<SnapshotKind> kinds =
        disks.stream()
            .flatMap(disk -> Stream.ofNullable(disk.get(name)))
            .map(Named::kind)
            .distinct()
            .toList();
    return kinds.size() == 1 ? kinds.getFirst() : null;
  }

  private long memoryInside(List<ResolvedDisk> disks, String name, @Nullable SnapshotKind kind)
      throws IOException {
    if (kind != SnapshotKind.COMPUTE) {
      return 0;
    }
    try {
      return SavedInside.of(context, disks, name).memoryBytes();
    } catch (NotFoundException | RefusedException _) {
      // It was renamed or deleted on a disk, or several snapshots in one image have this name.
      return 0;
    }
  }

  private static VmSnapshotView plain(Named named, long memory) {

    Consistency reached = memory > 0 ? Consistency.MEMORY : null;
    return new VmSnapshotView(
        named.name, named.when, reached, reached, memory, List.of(), null, null, null, false);
  }

  /// @param date of its snapshot on the first disk; null if unknown
  /// @param internalMemoryBytes the size of the memory that is stored in a disk's image
  private static VmSnapshotView view(
      SavedVmState state,
      String name,
      @Nullable Instant date,
      @Nullable String problem,
      long internalMemoryBytes)
      throws IOException {
    StateRecord record = state.record();
    Path memory = state.memory();
    return new VmSnapshotView(
        name,
        Timestamps.corrected(Instant.ofEpochMilli(record.takenMillis()), date),
        record.asked(),
        record.reached(),
        memory == null ? internalMemoryBytes : allocated(memory),
        record.files().stream().map(file -> file.name()).toList(),
        record.program(),
        problem,
        null,
        false);
  }

  private static long allocated(Path file) throws IOException {
    try (FileStorage open = FileStorage.open(file, FileAccess.READ_ONLY, LockMode.FORCE_SHARE)) {
      return open.allocatedBytes();
    }
  }

  /// The saved VM state of a snapshot, which need not cover all these disks; empty if it has none.
  Optional<SavedVmState> state(List<ResolvedDisk> disks, String name) throws IOException {
    return Optional.ofNullable(coverage(disks, named(disks), byMember(), name))
        .map(Coverage::state);
  }

  /// The saved states of the VM snapshots that have this name on any of these disks, in their
  /// order.
  List<SavedVmState> states(List<ResolvedDisk> disks, String name) throws IOException {
    Map<UUID, SavedVmState> byMember = byMember();
    return named(disks).stream()
        .flatMap(disk -> Stream.ofNullable(disk.get(name)))
        .flatMap(named -> Stream.ofNullable(byMember.get(named.id)))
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
    return named(disk).values().stream()
        .filter(named -> named.id.equals(snapshot))
        .map(Named::name)
        .findFirst();
  }

  /// The VM snapshot that a disk's snapshot belongs to.
  Optional<VmSnapshotView> of(DiskAddress address) throws IOException {
    ResolvedDisk owner = new Resolver(context).disk(address.diskOnly());
    SnapshotView snapshot = snapshotViews.show(owner, address);
    Optional<SavedVmState> state = states.of(snapshot.id());
    if (state.isEmpty()) {
      return Optional.empty();
    }
    StateRecord record = state.get().record();
    List<ResolvedDisk> disks = new ArrayList<>();
    for (StateRecord.Member member : record.disks()) {
      DiskRow disk = context.read(tx -> tx.disk(member.disk())).orElse(null);
      PoolRow pool = disk == null ? null : context.read(tx -> tx.pool(disk.pool())).orElse(null);
      if (disk != null && pool != null) {
        disks.add(new ResolvedDisk(new PoolDirectory(pool), disk));
      }
    }
    return Optional.of(
        view(
                state.get(),
                record.name(),
                snapshot.created(),
                null,
                memoryInside(disks, record.name(), snapshot.kind()))
            .withKind(snapshot.kind())
            .withGroup(groupNames(owner, snapshot.name())));
  }
}
