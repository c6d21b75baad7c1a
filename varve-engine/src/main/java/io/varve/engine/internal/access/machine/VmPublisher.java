// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.access.machine;

import io.varve.engine.BusyException;
import io.varve.engine.DamagedException;
import io.varve.engine.StoreException;
import io.varve.engine.catalog.PoolRow;
import io.varve.engine.internal.store.pool.Context;
import io.varve.engine.view.Mirrors;
import java.io.IOException;
import java.util.List;
import java.util.Objects;
import java.util.UUID;
import org.jspecify.annotations.Nullable;

/// Joins connections with their rows, and publishes their disks to the pools.
///
/// A new list of disks is written to the connection first and removed from there once every pool
/// has it, so a crash or an offline pool only delays the rows.
public final class VmPublisher {
  private final Context context;
  private final VmCatalog catalog;
  private final VmConnections connections;
  private final VmRows rows;

  VmPublisher(Context context, VmCatalog catalog, VmConnections connections, VmRows rows) {
    this.context = context;
    this.catalog = catalog;
    this.connections = connections;
    this.rows = rows;
  }

  private List<RecordedDisk> resolve(List<String> addresses) {
    return addresses.stream()
        .map(address -> new RecordedDisk(address, catalog.idOf(address)))
        .toList();
  }

  /// Joins a new connection with the rows that have its disks. Call it before
  /// [VmCatalog#unavailable] or [VmCatalog#requirePools] for a VM that also has files outside the
  /// known pools: its rows show whether those may be disks of another pool.
  public void joinByDisks(String name, List<String> addresses) throws IOException {
    VmConnection vm = connections.find(name).orElse(null);
    if (vm != null && vm.id() == null) {
      VmConnection identified = identify(vm, resolve(addresses));
      if (!identified.pools().isEmpty()) {
        connections.write(identified.withDisks(null));
      }
    }
  }

  /// Records the disks that a VM has now. Writes nothing if they are unchanged.
  void recordDisks(VmConnection vm, List<String> addresses) throws IOException {
    List<RecordedDisk> disks = resolve(addresses);
    VmRecord record = catalog.record(vm);
    boolean current = vm.disks() == null && record.disks().equals(disks);
    if (current && (disks.isEmpty() ? vm.pools().isEmpty() : isPublished(vm, record))) {
      return;
    }

    VmConnection changed = vm.withDisks(disks);
    if (disks.isEmpty() && vm.schedule() == null) {
      changed = changed.withSchedule(record.schedule());
    }
    changed = vm.id() == null ? identify(changed, disks) : changed;
    if (vm.id() == null && changed.id() != null) {
      if (!connections.writeFirstId(vm, changed)) {
        catalog.recordDisks(vm.name(), addresses);
        return;
      }
    } else if (!changed.equals(vm)) {
      connections.write(changed);
    }
    tryPublish(changed);
  }

  private static boolean isPublished(VmConnection vm, VmRecord record) {
    return vm.schedule() == null
        && record.isConverged()
        && !record.isRemoved()
        && record.missing().isEmpty()
        && Objects.equals(vm.identity(), Objects.requireNonNull(record.newest()).identity());
  }

  /// Gives a connection the id of the rows that describe the same VM, or else a new one. Two VMs
  /// may share a disk, so one common disk is not enough.
  private VmConnection identify(VmConnection vm, List<RecordedDisk> disks) throws IOException {
    for (VmRow row : rows.having(disks)) {
      if (catalog.name(row.id()).isEmpty()
          && (row.name().equals(vm.name())
              || (!row.removed() && row.layout().equals(VmRows.layout(disks)))
              || (row.identity() != null && row.identity().equals(vm.identity())))) {
        return vm.withRows(row.id(), row.pools());
      }
    }
    return disks.isEmpty() ? vm : vm.withRows(context.newId(), List.of());
  }

  /// Joins a new connection with the rows of its name, for a VM that cannot be queried for its
  /// disks. Returns false if there are none.
  public boolean joinByName(String name) throws IOException {
    VmConnection vm = connections.find(name).orElse(null);
    VmRow row = vm == null || vm.id() != null ? null : catalog.unclaimed(name).newest();
    if (vm == null || row == null) {
      return false;
    }
    connections.write(vm.withRows(row.id(), row.pools()).withDisks(null));
    return true;
  }

  /// Publishes the connections' pending changes to the pools, and repairs rows that disagree. A VM
  /// with an unavailable pool waits for the next call.
  ///
  /// @param pool only the VMs that have a pending disk in this pool; null for all
  public void converge(@Nullable String pool) throws IOException {
    for (VmConnection listed : connections.all()) {
      // Using one pool may migrate another, which calls this method too.
      VmConnection vm = connections.find(listed.name()).orElse(listed);
      List<RecordedDisk> pending = vm.disks();
      if (pool == null
          || (pending != null
              && pending.stream()
                  .anyMatch(disk -> disk.pool() == null || pool.equals(disk.pool())))) {
        converge(vm);
      }
    }
  }

  private void converge(VmConnection vm) throws IOException {
    List<RecordedDisk> pending = vm.disks();
    if (pending == null) {
      VmRecord record = catalog.record(vm);
      if (record.newest() != null
          && record.incomplete().isEmpty()
          && catalog.unavailable(record) == null
          && (vm.schedule() != null || !record.isConverged())) {
        tryPublish(vm.withDisks(record.disks()));
      }
      return;
    }
    if (vm.id() != null) {
      tryPublish(vm);
      return;
    }
    if (pending.isEmpty() || catalog.unavailable(vm) != null) {
      return;
    }

    // An earlier release wrote this file. If another home has migrated the same VM, its rows may
    // have changed since, and take precedence.
    VmConnection identified = identify(vm, pending);
    VmRecord existing = catalog.record(identified);
    if (existing.newest() != null) {
      identified =
          identified
              .withDisks(null)
              .withSchedule(existing.schedule() == null ? vm.schedule() : null);
    }
    connections.write(identified);
    converge(identified);
  }

  /// A pool that is full, offline or read-only must not block the VM, whose connection holds the
  /// change in the meantime.
  private void tryPublish(VmConnection vm) throws IOException {
    UUID id = vm.id();
    List<RecordedDisk> disks = Objects.requireNonNull(vm.disks());
    List<PoolRow> pools = rows.poolsOf(disks).orElse(null);
    if (id == null || pools == null || catalog.unavailable(vm) != null) {
      return;
    }

    List<VmRow.Pool> published;
    try {
      published = rows.writeDisks(id, vm, disks, pools);
    } catch (StoreException | BusyException | DamagedException e) {
      context.warn("other homes do not see the current disks of VM '" + vm.name() + "' yet", e);
      return;
    }

    context.step("vm-record", "confirm");
    VmConnection now = connections.find(vm.name()).orElse(null);
    if (now != null && id.equals(now.id()) && (now.disks() == null || disks.equals(now.disks()))) {
      boolean moved = !published.isEmpty() && Objects.equals(now.schedule(), vm.schedule());
      connections.write(
          now.withRows(id, published).withDisks(null).withSchedule(moved ? null : now.schedule()));
    }
  }

  /// Registers a VM with mirrors or changes its settings, in one atomic write.
  public void setMirrors(String name, String address, String identity, Mirrors.Settings settings)
      throws IOException {
    VmConnection known = connections.find(name).orElse(null);
    if (known == null) {
      connections.create(
          VmConnection.named(name).withAddress(address, identity).withMirrors(settings));
    } else {
      connections.write(known.withAddress(address, identity).withMirrors(settings));
    }
  }

  /// Connects a VM that only its pools list, in one atomic write.
  ///
  /// @param vm under its listed name, with its new address and identity
  public void connect(RegisteredVm vm, Mirrors.@Nullable Settings mirrors) throws IOException {
    VmRow row = Objects.requireNonNull(catalog.record(vm.name()).newest());
    connections.write(
        connections
            .find(vm.name())
            .orElse(VmConnection.named(vm.name()))
            .withAddress(vm.address(), vm.id())
            .withRows(row.id(), row.pools())
            .withMirrors(mirrors));
  }

  /// Records the disks of a VM that has lost pools, in one atomic write of its connection. Connects
  /// it if necessary.
  ///
  /// @param disks they need not exist
  public void relocate(RegisteredVm vm, List<RecordedDisk> disks) throws IOException {
    VmConnection changed =
        connections
            .find(vm.name())
            .orElse(
                VmConnection.named(vm.name())
                    .withRows(Objects.requireNonNull(vm.vmId()), List.of()))
            .withAddress(vm.address(), vm.id())
            .withMirrors(vm.mirrors())
            .withDisks(disks);
    connections.write(changed);
    tryPublish(changed);
  }

  /// Makes the recorded disks of a VM its own.
  public void clearMirrors(String name) throws IOException {
    connections.write(connections.find(name).orElseThrow().withMirrors(null));
  }

  /// Changes a VM between direct backups and disks in pools, in one atomic write of its connection.
  ///
  /// @param direct null if the disks are its own
  public void changePlacement(String name, Mirrors.@Nullable Settings direct, List<String> disks)
      throws IOException {
    VmConnection known = connections.find(name).orElseThrow();
    Mirrors.Settings before = known.mirrors();
    VmConnection changed =
        known
            .withMirrors(direct)
            .withDirectBitmaps(before == null ? null : before.bitmaps())
            .withDisks(resolve(disks));
    connections.write(changed);
    tryPublish(changed);
  }

  /// Gives a VM another ID. The connection holds its disks and its schedule while it has no rows.
  public void changeId(String name, UUID id) throws IOException {
    VmConnection known = connections.find(name).orElseThrow();
    VmRecord record = catalog.record(known);
    VmConnection pending =
        known.withDisks(catalog.disks(known)).withSchedule(catalog.schedule(name).orElse(null));
    connections.write(pending);
    rows.delete(Objects.requireNonNull(known.id()), name, record.rows().keySet());
    context.step("vm-record", "identify");
    VmConnection changed = pending.withRows(id, List.of());
    connections.write(changed);
    tryPublish(changed);
  }
}
