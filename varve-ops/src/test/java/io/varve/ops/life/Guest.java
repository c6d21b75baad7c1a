// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.life;

import static io.varve.ops.life.SimulatedDomain.CELL;

import io.varve.api.copy.CopyOperations;
import io.varve.api.copy.ForgetReplicas;
import io.varve.api.copy.SendDisks;
import io.varve.api.copy.Transfers;
import io.varve.api.recovery.RestoredVm;
import io.varve.api.vm.RenameVm;
import io.varve.api.vm.VmOperations;
import io.varve.engine.DiskAddress;
import io.varve.engine.model.DiskSpec;
import io.varve.engine.model.VmDeleteSpec;
import io.varve.engine.model.VmRevertSpec;
import io.varve.engine.model.VmSnapshotSpec;
import io.varve.engine.view.Internals;
import java.io.IOException;
import java.nio.file.Files;
import java.time.Duration;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.HashSet;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.SortedMap;
import java.util.TreeMap;
import java.util.UUID;

/// A VM on one host. Each method changes the real VM, and its expected [#state] likewise.
final class Guest {
  /// The cells of a new disk, and of each growth.
  private static final int CELLS = 8;

  final Host host;
  SimulatedDomain domain;

  /// The name of each device's disk.
  final SortedMap<String, String> disks = new TreeMap<>();

  /// The devices that still have the disk with which it was created or last restored.
  final Set<String> originalDevices = new HashSet<>();

  /// The snapshots that all of its disks have.
  final Map<String, GuestState> snapshots = new LinkedHashMap<>();

  /// The disks that have left it, and still exist.
  private final List<DiskAddress> detached = new ArrayList<>();

  String name;
  String pool;
  GuestState state;

  private Guest(Host host, String name, String pool, SimulatedDomain domain) {
    this.host = host;
    this.name = name;
    this.pool = pool;
    this.domain = domain;
    this.state = new GuestState(domain.uuid, 0, "", Map.of());
  }

  static Guest create(Host host, String pool, String name, String domain, List<String> disks)
      throws IOException {
    Guest guest = new Guest(host, name, pool, host.libvirt.define(domain, null));
    disks.forEach(guest::addDisk);
    guest.originalDevices.addAll(guest.disks.keySet());
    guest.setVariables(0);
    host.varve.vms().add(name, guest.domain.address);
    return guest;
  }

  /// Its state is whatever the restore has produced.
  static Guest restored(Host host, String pool, RestoredVm vm) throws IOException {
    Guest guest = new Guest(host, vm.name(), pool, SimulatedLibvirt.at(vm.address()));
    guest.update(vm);
    return guest;
  }

  /// Takes the result of a failback.
  void update(RestoredVm vm) throws IOException {
    List<String> before = List.copyOf(disks.values());
    disks.clear();
    vm.disks().forEach(disk -> disks.put(disk.device(), DiskAddress.parse(disk.disk()).disk()));
    before.stream().filter(disk -> !disks.containsValue(disk)).forEach(this::detach);
    detached.removeIf(disk -> disk.pool().equals(pool) && disks.containsValue(disk.disk()));
    snapshots.clear();
    originalDevices.clear();
    originalDevices.addAll(disks.keySet());
    state = domain.read();
  }

  UUID id() {
    return Internals.of(host.varve).vmDirectory().id(name).orElseThrow();
  }

  DiskAddress address(String device) {
    return DiskAddress.disk(pool, disks.get(device));
  }

  void write(String device, int cell, int value) throws IOException {
    domain.write(device, cell, value);
    state = state.withCell(device, cell, value);
  }

  void setVariables(int value) throws IOException {
    state = state.withVariables("variables " + value + " of " + domain.uuid);
    Files.writeString(domain.variables, state.variables());
  }

  void edit(int memory) {
    domain.memory = memory;
    state = state.withMemory(memory);
  }

  /// Uses the first free device, which another disk may have had.
  void addDisk(String disk) {
    char letter = 'a';
    while (disks.containsKey("vd" + letter)) {
      letter++;
    }
    String device = "vd" + letter;
    host.varve.disks().create(pool, disk, DiskSpec.of((long) CELLS * CELL));
    disks.put(device, disk);
    domain.files.put(device, host.varve.disks().path(address(device)));
    state = state.grown(device, CELLS);
    snapshots.clear();
  }

  void removeDisk(String device) {
    domain.files.remove(device);
    originalDevices.remove(device);
    state = state.without(device);
    detach(disks.remove(device));
  }

  private void detach(String disk) {
    detached.add(DiskAddress.disk(pool, disk));
    host.call(CopyOperations.FORGET, new ForgetReplicas("disk:" + detached.getLast(), Site.VAULT));
  }

  void grow(String device) {
    state = state.grown(device, CELLS);
    host.varve
        .disks()
        .resize(address(device), (long) state.disks().get(device).size() * CELL, false);
  }

  void snapshot(String snapshot) {
    host.varve.vms().snapshot(name, snapshot, VmSnapshotSpec.PLAIN);
    snapshots.put(snapshot, state);
  }

  void revert(String snapshot) {
    host.varve.vms().revert(name, snapshot, VmRevertSpec.DISCARD);
    state = state.revertedTo(snapshots.get(snapshot));
  }

  /// A revert does not verify the UEFI variables that it installs.
  void acceptVariables() throws IOException {
    state = state.withVariables(Files.readString(domain.variables));
  }

  void rename(String newName) {
    Map<String, UUID> ids = new TreeMap<>();
    disks
        .keySet()
        .forEach(device -> ids.put(device, host.varve.disks().show(address(device)).id()));
    host.call(VmOperations.RENAME, new RenameVm(name, newName));
    name = newName;
    Map<UUID, String> names = new HashMap<>();
    host.varve.disks().list(pool).forEach(disk -> names.put(disk.id(), disk.name()));
    disks.replaceAll((device, _) -> names.get(ids.get(device)));
  }

  void renameDisk(String device, String newName) {
    host.varve.disks().rename(address(device), newName);
    disks.put(device, newName);
  }

  void move(String target) {
    host.varve.relocations().moveVm(name, target, false, false);
    pool = target;
  }

  /// `varve replica send vm:NAME nas:vault --follow`
  Transfers send(boolean takeOver) {
    return host.call(
        CopyOperations.SEND,
        new SendDisks("vm:" + name, Site.VAULT, true, false, null, false, takeOver));
  }

  void forget() {
    host.call(CopyOperations.FORGET, new ForgetReplicas("vm:" + name, Site.VAULT));
  }

  void delete() {
    forget();
    host.varve.vms().delete(name, new VmDeleteSpec(Duration.ZERO, true));
    detached.forEach(disk -> host.varve.disks().delete(disk, true, Duration.ZERO));
  }

  @Override
  public String toString() {
    return "%s:%s%s".formatted(host, name, disks.values());
  }
}
