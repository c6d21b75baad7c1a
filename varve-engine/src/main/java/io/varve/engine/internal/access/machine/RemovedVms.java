// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.access.machine;

import io.varve.engine.internal.store.pool.Context;
import java.io.IOException;
import java.util.ArrayList;
import java.util.List;
import java.util.Objects;
import java.util.Optional;
import java.util.UUID;
import org.jspecify.annotations.Nullable;

/// The VMs that were unregistered while they had a [VmProtection], which is suspended until they
/// are added again.
///
/// Their rows keep the id and the schedule, and tell the other homes. If the rows cannot be
/// written, or the VM has detached disks, a connection without an address stands in for them. A
/// home that is still connected to the VM does not regard it as removed.
public final class RemovedVms {
  private final VmCatalog catalog;
  private final VmConnections connections;
  private final VmRows rows;
  private final VmMembership membership;

  /// @param id null if it never had a disk in a pool
  public record Removed(String name, @Nullable UUID id, List<RecordedDisk> disks) {}

  public RemovedVms(Context context) {
    this.catalog = new VmCatalog(context);
    this.connections = new VmConnections(context);
    this.rows = new VmRows(context);
    this.membership = new VmMembership(context);
  }

  /// Those that the caller may see.
  public List<Removed> all() throws IOException {
    List<Removed> all = new ArrayList<>();
    for (VmConnection vm : connections.all()) {
      if (vm.address() == null && catalog.isVisible(vm.name())) {
        all.add(new Removed(vm.name(), vm.id(), catalog.disks(vm)));
      }
    }
    catalog
        .unconnected()
        .forEach((name, record) -> {
          if (record.isRemoved()) {
            all.add(
                new Removed(name, Objects.requireNonNull(record.newest()).id(), record.disks()));
          }
        });
    return all;
  }

  /// Reads no pool if the VM is connected.
  public Optional<Removed> find(UUID id) throws IOException {
    return catalog.connected().containsKey(id)
        ? Optional.empty()
        : all().stream().filter(vm -> id.equals(vm.id())).findFirst();
  }

  /// Unregisters a VM, and keeps its id, its schedule and its detached disks.
  public void remove(String name) throws IOException {
    VmConnection vm = connections.find(name).orElse(VmConnection.named(name));
    VmRow row = catalog.record(name).newest();
    if (row != null
        && vm.schedule() == null
        && vm.disks() == null
        && catalog.isComplete(name)
        && membership.detached(name).isEmpty()) {
      markRows(name);
      connections.delete(name);
    } else {
      connections.deletePaths(name);
      connections.write(
          (row == null ? vm : vm.withRows(row.id(), row.pools())).withAddress(null, null));
    }
  }

  void markRows(String name) throws IOException {
    VmRecord record = catalog.record(name);
    if (record.newest() != null) {
      rows.writeRemoved(record);
    }
  }

  /// Tells the other homes that a VM is connected again, also if its disks could not be queried.
  public void resume(String name) throws IOException {
    VmRecord record = catalog.record(name);
    if (record.isRemoved() && catalog.isComplete(name)) {
      rows.writeName(record, name);
    }
  }

  /// Passes the id and the schedule of a removed VM to its restored copy, which is about to be
  /// registered with new disks. Does nothing if the name belongs to another VM. Idempotent.
  public void passTo(String name, UUID id) throws IOException {
    Removed removed = find(id).orElse(null);
    if (removed == null || !removed.name().equals(name)) {
      return;
    }
    VmConnection same = connections.find(name).orElse(null);
    VmRecord record = catalog.record(name);
    String schedule = same != null && same.schedule() != null ? same.schedule() : record.schedule();
    connections.write(VmConnection.named(name).withRows(id, List.of()).withSchedule(schedule));
    rows.delete(id, name, record.rows().keySet());
  }
}
