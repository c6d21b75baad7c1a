// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.access.machine;

import io.varve.engine.DiskAddress;
import io.varve.engine.catalog.DiskRow;
import io.varve.engine.internal.store.lifecycle.MirrorRow;
import io.varve.engine.internal.store.lifecycle.ReplicationRow;
import io.varve.engine.internal.store.lifecycle.ScheduleRunRow;
import io.varve.engine.internal.store.pool.Context;
import io.varve.engine.internal.store.pool.PoolDirectory;
import io.varve.engine.internal.store.state.SavedVmState;
import io.varve.engine.internal.store.state.StateRecord;
import io.varve.engine.internal.store.state.VmStates;
import io.varve.engine.internal.store.tree.ResolvedDisk;
import io.varve.engine.internal.store.tree.Resolver;
import io.varve.engine.view.VmDirectory;
import java.io.IOException;
import java.util.ArrayList;
import java.util.Collection;
import java.util.HashSet;
import java.util.LinkedHashMap;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.TreeSet;
import java.util.UUID;
import java.util.function.Predicate;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;

/// Maps disks to VMs according to the [VmCatalog], without querying any VM.
public final class VmMembership {
  private final Context context;
  private final VmConnections connections;
  private final VmCatalog catalog;

  public VmMembership(Context context) {
    this.context = context;
    this.connections = new VmConnections(context);
    this.catalog = new VmCatalog(context);
  }

  /// The names of a disk's VMs, including those of other homes. Reads only the disk's pool.
  public List<String> vmsOf(UUID disk) throws IOException {
    Set<String> names = new TreeSet<>();
    Set<@Nullable UUID> own = new HashSet<>();
    for (VmConnection vm : connections.all()) {
      own.add(vm.id());
      if (vm.address() != null && catalog.had(vm, disk)) {
        names.add(vm.name());
      }
    }
    for (VmRow row : new VmRows(context).having(List.of(new RecordedDisk("", disk)))) {
      if (!own.contains(row.id())) {
        names.add(row.name());
      }
    }
    return List.copyOf(names);
  }

  /// Lists a VM's disks, omitting those in pools that are unknown, or hidden from the caller.
  public VmDirectory.Listing of(RegisteredVm vm) {
    List<String> disks = new ArrayList<>();
    List<String> lost = new ArrayList<>();
    for (RecordedDisk disk : vm.recordedDisks()) {
      String pool = disk.pool();
      UUID id = disk.id();
      if (pool == null || context.read(tx -> tx.pool(pool)).isPresent()) {
        (id == null ? Optional.of(disk.address()) : address(id))
            .ifPresentOrElse(disks::add, () -> lost.add(disk.address()));
      }
    }
    return new VmDirectory.Listing(vm.name(), disks, lost);
  }

  /// Adds the VM's id and its other disks to the record of a snapshot of the whole VM.
  public StateRecord identify(StateRecord record) throws IOException {
    Map<UUID, UUID> others = new LinkedHashMap<>();
    for (RecordedDisk each :
        catalog.find(record.vm()).map(RegisteredVm::recordedDisks).orElse(List.of())) {
      UUID id = each.id();
      if (id != null && record.disks().stream().noneMatch(member -> member.disk().equals(id))) {
        context.read(tx -> tx.disk(id)).ifPresent(disk -> others.put(disk.activeLayer(), id));
      }
    }
    return record.withVmId(catalog.id(record.vm()).orElse(null)).withOtherDisks(others);
  }

  /// The address of a disk; empty if it does not exist.
  public Optional<String> address(UUID id) {
    return context.read(tx ->
        tx.disk(id)
            .flatMap(disk -> tx.pool(disk.pool()).map(pool -> pool.name() + "/" + disk.name())));
  }

  /// Updates the VMs of a disk that was renamed, because a stopped QEMU cannot be queried. A VM
  /// with a lost disk keeps its record, so that the loss is still reported.
  public void recordAddresses(List<String> vms) throws IOException {
    for (String name : vms) {
      RegisteredVm vm = catalog.find(name).orElse(null);
      // A guest requests a served disk by name, so it does not follow a rename.
      if (vm == null
          || vm.isDamaged()
          || ServerAddress.is(vm.address())
          || !vm.address().equals(vm.guestAddress())
          || !catalog.isComplete(name)) {
        continue;
      }
      VmDirectory.Listing now = of(vm);
      if (now.lost().isEmpty()) {
        catalog.recordDisks(name, now.disks());
      }
    }
  }

  /// The mirrors among a VM's recorded disks, by device.
  public Map<String, ResolvedDisk> mirrors(RegisteredVm vm) {
    Map<String, ResolvedDisk> mirrors = new LinkedHashMap<>();
    for (String address : of(vm).disks()) {
      ResolvedDisk disk = new Resolver(context).disk(DiskAddress.parseDisk(address));
      MirrorRow.of(context, disk.disk()).ifPresent(row -> mirrors.put(row.device(), disk));
    }
    return mirrors;
  }

  /// The mirrors of the disks that a VM no longer has, or that were excluded.
  public List<ResolvedDisk> formerMirrors(RegisteredVm vm) {
    Collection<ResolvedDisk> current = mirrors(vm).values();
    String domain = vm.id();
    return current.isEmpty() || domain == null
        ? List.of()
        : otherMirrors(current.iterator().next().poolDir(), domain, current);
  }

  /// The mirrors in a pool that belong to a domain, or to the same one as `current`.
  public List<ResolvedDisk> otherMirrors(
      PoolDirectory poolDir, String domain, Collection<ResolvedDisk> current) {
    Set<UUID> known = current.stream().map(each -> each.disk().id()).collect(Collectors.toSet());
    return context.read(tx -> {
      List<MirrorRow> rows = MirrorRow.ROWS.in(tx, poolDir.row().id()).list();
      Set<String> domains = new HashSet<>(Set.of(domain));
      rows.stream()
          .filter(row -> known.contains(row.disk()))
          .forEach(row -> domains.add(row.domain()));
      return rows.stream()
          .filter(row -> domains.contains(row.domain()) && !known.contains(row.disk()))
          .flatMap(row -> tx.disk(row.disk()).stream())
          .map(disk -> new ResolvedDisk(poolDir, disk))
          .toList();
    });
  }

  /// Describes the first disk that a VM with mirrors had at its last pull; empty if it is not
  /// known.
  public Optional<MirrorRow> firstMirror(RegisteredVm vm) throws IOException {
    return vm.isMirrored() && catalog.unavailable(vm.name()) == null
        ? mirrors(vm).values().stream()
            .findFirst()
            .flatMap(mirror -> MirrorRow.of(context, mirror.disk()))
            .filter(row -> row.source() != null)
        : Optional.empty();
  }

  /// Remembers the protected ones among the disks that have left a VM, until they return or are
  /// deleted, or the user accepts the change. Call it before the VM is recorded without them.
  public void addDetached(String vm, List<ResolvedDisk> gone) throws IOException {
    boolean scheduled = !gone.isEmpty() && catalog.hasSchedule(vm);
    List<UUID> added =
        gone.stream()
            .map(ResolvedDisk::disk)
            .filter(disk -> isProtected(disk) || (scheduled && isMirrorWithSnapshots(disk)))
            .map(DiskRow::id)
            .toList();
    VmConnection known = added.isEmpty() ? null : connections.find(vm).orElse(null);
    if (known != null && !known.detached().containsAll(added)) {
      connections.write(
          known.withDetached(
              Stream.concat(known.detached().stream(), added.stream()).distinct().toList()));
    }
  }

  /// A manual snapshot may have added the mirror since the schedule last ran.
  private boolean isMirrorWithSnapshots(DiskRow disk) {
    return MirrorRow.of(context, disk).isPresent()
        && !context.read(tx -> tx.snapshots(disk.id())).isEmpty();
  }

  private boolean isProtected(DiskRow disk) {
    return context.read(tx ->
        ScheduleRunRow.last(tx, disk).isPresent()
            || ReplicationRow.ofPool(tx, disk.pool()).stream()
                .anyMatch(row -> row.followed() && row.disk().equals(disk.id())));
  }

  /// The addresses by id of the detached disks that still exist, and that the VM does not have
  /// again.
  public Map<UUID, String> detached(String vm) throws IOException {
    VmConnection known = connections.find(vm).orElse(null);
    Map<UUID, String> addresses = new LinkedHashMap<>();
    for (UUID id : known == null ? List.<UUID>of() : known.detached()) {
      if (known != null && !catalog.had(known, id)) {
        address(id).ifPresent(address -> addresses.put(id, address));
      }
    }
    return addresses;
  }

  /// The addresses of the disks that were the VM's, according to its records or its snapshots, and
  /// that are no other VM's.
  ///
  /// @param own selects the disks that it has now
  public List<String> formerDisks(RegisteredVm vm, Predicate<UUID> own) throws IOException {
    Set<UUID> ids = new LinkedHashSet<>(detached(vm.name()).keySet());
    for (RecordedDisk disk : vm.recordedDisks()) {
      Optional.ofNullable(disk.id()).ifPresent(ids::add);
    }
    for (SavedVmState state : new VmStates(context).all()) {
      List<UUID> members = state.record().disks().stream().map(StateRecord.Member::disk).toList();
      // A replica's records have the VM's id too.
      boolean replica = state.isReceived() && members.stream().noneMatch(own);
      if (!replica && vm.vmId() != null && vm.vmId().equals(state.record().vmId())) {
        ids.addAll(members);
      }
    }
    List<String> former = new ArrayList<>();
    for (UUID id : ids) {
      if (!own.test(id) && vmsOf(id).stream().allMatch(vm.name()::equals)) {
        address(id).ifPresent(former::add);
      }
    }
    return former;
  }

  /// Accepts that a disk has left a VM, also if the VM is still recorded with it. Idempotent.
  public void forgetDisk(String vm, String address) throws IOException {
    UUID id = catalog.idOf(address);
    List<String> disks = of(catalog.require(vm)).disks();
    if (disks.contains(address)) {
      catalog.requireComplete(vm);
      catalog.recordDisks(vm, disks.stream().filter(each -> !each.equals(address)).toList());
    }
    VmConnection known = connections.find(vm).orElseThrow();
    List<UUID> rest = known.detached().stream().filter(each -> !each.equals(id)).toList();
    if (!rest.equals(known.detached())) {
      connections.write(known.withDetached(rest));
    }
  }
}
