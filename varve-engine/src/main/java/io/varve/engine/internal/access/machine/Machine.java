// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.access.machine;

import io.varve.engine.DiskAddress;
import io.varve.engine.ProblemCode;
import io.varve.engine.RefusedException;
import io.varve.engine.internal.access.drift.Drift;
import io.varve.engine.internal.store.tree.ResolvedDisk;
import io.varve.engine.model.Consistency;
import io.varve.engine.model.ExcludedDisk;
import io.varve.engine.vm.ManagedSave;
import io.varve.engine.vm.ServedDisk;
import io.varve.engine.vm.VmDisk;
import io.varve.engine.vm.VmState;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.Set;
import java.util.TreeSet;
import java.util.UUID;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;

/// A VM as resolved by [VmDisks]. Each of its drives that has a medium is in either `disks` or
/// `unmanaged`. It holds no connection, because a QMP monitor accepts only one client.
///
/// @param id its permanent ID; null until its disks have been recorded
/// @param address that of a server if all its disks in pools are served, otherwise its hypervisor's
/// @param defined its hypervisor stores a definition, from which it can be started
/// @param disks those in pools, its files first
/// @param unmanaged all other drives, including read-only ones
/// @param devices its drives that have a path on this host; a served disk has its active layer
/// @param exports the disks and snapshots that it gets from Varve's server
/// @param leftOut see [#isLeftOut]
public record Machine(
    String name,
    @Nullable UUID id,
    String address,
    VmState state,
    @Nullable ManagedSave saved,
    boolean defined,
    List<MachineDisk> disks,
    List<ExcludedDisk> unmanaged,
    List<VmDisk> devices,
    List<ServedDisk> exports,
    Set<String> leftOut) {

  /// A VM none of whose devices [#isLeftOut].
  public Machine(
      String name,
      @Nullable UUID id,
      String address,
      VmState state,
      @Nullable ManagedSave saved,
      boolean defined,
      List<MachineDisk> disks,
      List<ExcludedDisk> unmanaged,
      List<VmDisk> devices,
      List<ServedDisk> exports) {
    this(name, id, address, state, saved, defined, disks, unmanaged, devices, exports, Set.of());
  }

  /// True if the VM's stored exclusions have the disk on this device, or its definition marks it
  /// with `snapshot='no'`. A snapshot need not cover it, and a revert leaves it attached and
  /// unchanged. A marked disk may be in a pool, and part of a scheduled snapshot.
  public boolean isLeftOut(String device) {
    return leftOut.contains(device);
  }

  public boolean runs() {
    return state != VmState.OFF;
  }

  /// True if a server writes all its disks, and handles the requests for them.
  public boolean isServed() {
    return ServerAddress.is(address);
  }

  /// The address of its hypervisor, or of the server if it is registered only by its disks.
  public String guestAddress() {
    return new RegisteredVm(name, address).guestAddress();
  }

  public List<ResolvedDisk> found() {
    return disks.stream().map(MachineDisk::found).distinct().toList();
  }

  public List<DiskAddress> addresses() {
    return found().stream().map(disk -> DiskAddress.parse(disk.address())).toList();
  }

  /// Returns the disk of a device; empty if it is not in a pool.
  public Optional<MachineDisk> disk(String device) {
    return disks.stream().filter(disk -> disk.device().equals(device)).findFirst();
  }

  public Optional<MachineDisk> disk(ResolvedDisk found) {
    return disks.stream().filter(disk -> disk.id().equals(found.disk().id())).findFirst();
  }

  /// Returns the disks in `among` that have this writer.
  public List<ResolvedDisk> writtenBy(MachineDisk.Writer writer, List<ResolvedDisk> among) {
    return among.stream()
        .filter(found -> disk(found).filter(disk -> disk.writer() == writer).isPresent())
        .toList();
  }

  /// The files that it writes and that are not the active layer of a disk.
  public List<VmDisk> outside() {
    return devices.stream()
        .filter(each -> each.writable() && disk(each.device()).isEmpty())
        .toList();
  }

  /// The writable disks that operations on the VM exclude.
  public List<ExcludedDisk> excluded() {
    return unmanaged.stream().filter(ExcludedDisk::writable).toList();
  }

  /// The consistency of a snapshot that is taken while the VM is not running.
  public Consistency atRest() {
    return saved == null ? Consistency.OFF : Consistency.CRASH;
  }

  public void requireNotSaved() {
    if (saved != null) {
      throw savedRefusal(name, saved, "the contents of its disks");
    }
  }

  /// A guest that resumes with old memory corrupts a disk that was not reverted with it.
  ///
  /// @param cure what the caller can do instead
  public void requireForMemory(String cure) {
    List<ExcludedDisk> written = unmanaged.stream().filter(ExcludedDisk::affectsMemory).toList();
    if (!written.isEmpty()) {
      throw new RefusedException(
          ProblemCode.VM_REFUSED,
          "VM '%s' writes to disks that cannot be reverted with its memory: %s"
              .formatted(name, labels(written)),
          cure);
    }
  }

  static String labels(List<ExcludedDisk> disks) {
    return disks.stream().map(ExcludedDisk::label).collect(Collectors.joining(", "));
  }

  /// The same VM for an operation that covers only some of its disks.
  ///
  /// @param omitted describes the others
  public Machine restrictedTo(List<ResolvedDisk> covered, List<ExcludedDisk> omitted) {
    return with(
        state,
        covered.stream().flatMap(found -> disk(found).stream()).toList(),
        Stream.concat(unmanaged.stream(), omitted.stream()).toList());
  }

  /// For listings, in which a disk still belongs to its device while another program has diverted
  /// that.
  public Machine including(List<Drift> drifts) {
    List<MachineDisk> all = new ArrayList<>(disks);
    List<ExcludedDisk> others = new ArrayList<>(unmanaged);
    for (Drift drift : drifts.stream().filter(Drift::isDiverted).toList()) {
      all.add(
          new MachineDisk(drift.device().device(), drift.disk(), MachineDisk.Writer.HYPERVISOR));
      others.removeIf(each -> each.device().equals(drift.device().device()));
    }
    return with(state, all, others);
  }

  Machine with(VmState newState, List<MachineDisk> newDisks, List<ExcludedDisk> others) {
    return new Machine(
        name, id, address, newState, saved, defined, newDisks, others, devices, exports, leftOut);
  }

  /// The devices that were added, removed or assigned another disk since `before`.
  List<String> changesSince(Machine before) {
    Set<String> changed = new TreeSet<>();
    for (MachineDisk disk : disks) {
      if (before.disk(disk.found()).isEmpty() && !before.isUnmanaged(disk.device())) {
        changed.add(disk.device());
      }
    }
    excluded().stream()
        .map(ExcludedDisk::device)
        .filter(device -> !before.has(device))
        .forEach(changed::add);
    // A stored definition may still name the layer that the lock's previous holder has replaced, so
    // a device that is unmanaged now does not count as lost.
    before.disks.stream()
        .map(MachineDisk::device)
        .filter(device -> !device.isEmpty() && !has(device))
        .forEach(changed::add);
    return List.copyOf(changed);
  }

  private boolean has(String device) {
    return disk(device).isPresent() || isUnmanaged(device);
  }

  private boolean isUnmanaged(String device) {
    return unmanaged.stream().anyMatch(disk -> disk.device().equals(device));
  }

  Machine withId(@Nullable UUID assigned) {
    return new Machine(
        name, assigned, address, state, saved, defined, disks, unmanaged, devices, exports,
        leftOut);
  }

  /// @param what the data that the saved memory depends on, for the message
  public static RefusedException savedRefusal(String vm, ManagedSave saved, String what) {
    return new RefusedException(
        ProblemCode.VM_RUNS,
        "VM '%s' has a managed save, and its saved memory depends on %s".formatted(vm, what),
        "Start the VM (%s) and shut it down. Or discard the saved memory, which equals a power failure: %s"
            .formatted(saved.startCommand(), saved.discardCommand()));
  }

  /// For a revert that would keep the process of a VM with a generation ID.
  public static RefusedException generationIdRefusal(String vm, String snapshot) {
    return new RefusedException(
        ProblemCode.VM_RUNS,
        "VM '%s' has a generation ID, which cannot change while its QEMU runs".formatted(vm),
        ("Shut it down, run 'varve vm revert %s@%s', and start it with a new ID: guid=auto for"
                + " QEMU's device vmgenid, or an empty <genid/> in libvirt.")
            .formatted(vm, snapshot));
  }
}
