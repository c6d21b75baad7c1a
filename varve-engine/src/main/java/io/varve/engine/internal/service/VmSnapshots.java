// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.service;

import io.varve.engine.NotFoundException;
import io.varve.engine.RefusedException;
import io.varve.engine.catalog.DiskRow;
import io.varve.engine.catalog.PoolRow;
import io.varve.engine.catalog.SnapshotRow;
import io.varve.engine.internal.Parts;
import io.varve.engine.internal.pool.PoolSite;
import io.varve.engine.internal.state.KeptState;
import io.varve.engine.internal.state.StateRecord;
import io.varve.engine.internal.state.VmStates;
import io.varve.engine.internal.tree.Resolver;
import io.varve.engine.model.Consistency;
import io.varve.engine.model.SnapshotView;
import io.varve.engine.model.VmSnapshotView;
import io.varve.image.storage.FileAccess;
import io.varve.image.storage.FileStorage;
import io.varve.image.storage.LockMode;
import java.io.IOException;
import java.nio.file.Path;
import java.time.Instant;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.HashMap;
import java.util.HashSet;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.UUID;
import java.util.stream.Collectors;
import org.jspecify.annotations.Nullable;

/// The snapshots of VMs: those of their disks, seen together.
final class VmSnapshots {
  private final Parts parts;
  private final VmStates states;

  /// A snapshot of one disk.
  private record Named(UUID id, String name, long when) {}

  VmSnapshots(Parts parts) {
    this.parts = parts;
    this.states = new VmStates(parts.context());
  }

  /// Names that all disks have, and states of which some disks have lost theirs; by time.
  List<VmSnapshotView> of(List<Resolver.Found> disks) throws IOException {
    if (disks.isEmpty()) {
      return List.of();
    }
    List<Map<String, Named>> own = new ArrayList<>();
    for (Resolver.Found disk : disks) {
      own.add(named(disk));
    }
    Map<Set<UUID>, KeptState> known = new HashMap<>();
    for (KeptState state : states.all()) {
      known.put(members(state), state);
    }
    List<VmSnapshotView> views = new ArrayList<>();
    for (Named first : own.getFirst().values()) {
      if (own.stream().allMatch(each -> each.containsKey(first.name))) {
        KeptState state = known.remove(ids(own, first.name));
        views.add(
            state == null
                ? plain(disks, first)
                : view(state, first.name, null, memoryInside(disks, first.name)));
      }
    }
    views = inTree(disks, views);
    for (KeptState state : known.values()) {
      String lost = lost(state, disks, own);
      if (lost != null) {
        views.add(view(state, state.record().name(), lost, 0));
      }
    }
    views.sort(Comparator.comparing(VmSnapshotView::created));
    return views;
  }

  private List<VmSnapshotView> inTree(List<Resolver.Found> disks, List<VmSnapshotView> views)
      throws IOException {
    List<StateLine> lines = new ArrayList<>();
    for (Resolver.Found disk : disks) {
      lines.add(StateLine.of(parts, disk));
    }
    Set<String> names = views.stream().map(VmSnapshotView::name).collect(Collectors.toSet());
    String here = StateLine.common(lines, names, null);
    return views.stream()
        .map(view -> view.on(StateLine.common(lines, names, view.name()), view.name().equals(here)))
        .collect(Collectors.toCollection(ArrayList::new));
  }

  /// True if this disk has a snapshot of that name.
  boolean has(Resolver.Found disk, String name) throws IOException {
    return named(disk).containsKey(name);
  }

  Set<String> names(Resolver.Found disk) throws IOException {
    return named(disk).keySet();
  }

  private Map<String, Named> named(Resolver.Found disk) throws IOException {
    Map<String, Named> named = new LinkedHashMap<>();
    if (disk.site().virtual()) {
      for (SnapshotRow row : parts.context().read(tx -> tx.snapshots(disk.disk().id()))) {
        named.put(row.name(), new Named(row.id(), row.name(), row.createdMillis()));
      }
    } else {
      for (SnapshotView view : parts.snapshotViews().list(disk)) {
        named.put(view.name(), new Named(view.id(), view.name(), view.created().toEpochMilli()));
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

  private static Set<UUID> members(KeptState state) {
    return state.record().disks().stream()
        .map(StateRecord.Member::snapshot)
        .collect(Collectors.toSet());
  }

  /// Tells which snapshots of a state are gone, or which of its disks the VM does not have now;
  /// null if it is a state of other disks, or of one.
  private @Nullable String lost(
      KeptState state, List<Resolver.Found> disks, List<Map<String, Named>> own) {
    Set<UUID> there = new HashSet<>();
    own.forEach(each -> each.values().forEach(named -> there.add(named.id)));
    if (state.record().disks().stream().noneMatch(member -> there.contains(member.snapshot()))) {
      return null;
    }
    Set<UUID> has = disks.stream().map(disk -> disk.disk().id()).collect(Collectors.toSet());
    List<String> without = new ArrayList<>();
    List<String> elsewhere = new ArrayList<>();
    for (StateRecord.Member member : state.record().disks()) {
      if (there.contains(member.snapshot())) {
        continue;
      }
      if (!has.contains(member.disk()) && isThere(member)) {
        elsewhere.add(nameOf(member));
      } else {
        without.add(nameOf(member));
      }
    }
    if (!without.isEmpty()) {
      return "no snapshot is left of " + String.join(", ", without);
    }
    return elsewhere.isEmpty()
        ? null
        : "the VM does not have all of its disks now: " + String.join(", ", elsewhere);
  }

  private boolean isThere(StateRecord.Member member) {
    return parts.context().read(tx -> tx.snapshots(member.disk())).stream()
        .anyMatch(row -> row.id().equals(member.snapshot()));
  }

  /// Its disk, or the device where that was deleted.
  private String nameOf(StateRecord.Member member) {
    DiskRow disk = parts.context().read(tx -> tx.disk(member.disk())).orElse(null);
    PoolRow pool = parts.context().read(tx -> tx.pool(member.pool())).orElse(null);
    if (disk != null && pool != null) {
      return new Resolver.Found(new PoolSite(pool), disk).address();
    }
    return member.device().isEmpty() ? "a disk that was deleted" : member.device();
  }

  private long memoryInside(List<Resolver.Found> disks, String name) throws IOException {
    if (disks.stream().anyMatch(disk -> disk.site().virtual())) {
      return 0;
    }
    try {
      return SavedInside.of(parts.context(), disks, name).memoryBytes();
    } catch (NotFoundException | RefusedException _) {
      // It was renamed or deleted on a disk, or several in one image have the name.
      return 0;
    }
  }

  private VmSnapshotView plain(List<Resolver.Found> disks, Named named) throws IOException {
    Instant created = Instant.ofEpochMilli(named.when);
    long memory = memoryInside(disks, named.name);
    Consistency reached = memory > 0 ? Consistency.MEMORY : null;
    return new VmSnapshotView(
        named.name, created, reached, reached, memory, List.of(), null, null, null, false);
  }

  /// @param inside how much memory lies in the image of a disk
  private static VmSnapshotView view(
      KeptState state, String name, @Nullable String problem, long inside) throws IOException {
    StateRecord record = state.record();
    Path memory = state.memory();
    return new VmSnapshotView(
        name,
        Instant.ofEpochMilli(record.takenMillis()),
        record.asked(),
        record.reached(),
        memory == null ? inside : allocated(memory),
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

  /// What is kept beside the disks of a snapshot that all of them have.
  Optional<KeptState> state(List<Resolver.Found> disks, String name) throws IOException {
    List<Map<String, Named>> own = new ArrayList<>();
    for (Resolver.Found disk : disks) {
      own.add(named(disk));
    }
    Set<UUID> ids = ids(own, name);
    return states.all().stream().filter(state -> members(state).equals(ids)).findFirst();
  }

  /// What is noted of the snapshot of one disk.
  Optional<VmSnapshotView> of(UUID snapshot) throws IOException {
    Optional<KeptState> state = states.of(snapshot);
    if (state.isEmpty()) {
      return Optional.empty();
    }
    StateRecord record = state.get().record();
    List<Resolver.Found> disks = new ArrayList<>();
    for (StateRecord.Member member : record.disks()) {
      DiskRow disk = parts.context().read(tx -> tx.disk(member.disk())).orElse(null);
      PoolRow pool = parts.context().read(tx -> tx.pool(member.pool())).orElse(null);
      if (disk != null && pool != null) {
        disks.add(new Resolver.Found(new PoolSite(pool), disk));
      }
    }
    return Optional.of(view(state.get(), record.name(), null, memoryInside(disks, record.name())));
  }
}
