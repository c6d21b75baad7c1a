// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.store.state;

import io.varve.engine.internal.store.journal.Args;
import io.varve.engine.model.Consistency;
import io.varve.engine.replica.ReplicaState;
import io.varve.engine.vm.VmFile;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.TreeMap;
import java.util.UUID;
import org.jspecify.annotations.Nullable;

/// The file `state` in the folder of a saved VM state.
///
/// @param vm the VM's name at the time
/// @param name the snapshot's name at the time
/// @param reached the consistency that was achieved; null until the state is sealed
/// @param program the hypervisor and its version; null if unknown
/// @param disks in the VM's order
/// @param files the VM's other files that were saved, with their original paths
/// @param vmId as stored; all restored copies have [ReplicaState#INHERITED]. To identify the VM,
///   use [#permanentVmId]
/// @param otherDisks the VM's disks that are not members, by their active layers at the time. The
///   definition names those layers, which may have been merged since
public record StateRecord(
    UUID id,
    String vm,
    String name,
    long takenMillis,
    Consistency asked,
    @Nullable Consistency reached,
    @Nullable String program,
    List<Member> disks,
    List<VmFile> files,
    @Nullable UUID vmId,
    Map<UUID, UUID> otherDisks) {
  private static final String VERSION_KEY = "varve-vm-state";
  private static final long VERSION = 1;
  private static final String OTHER_DISK = "other-";

  /// One disk of the state, by ids because names can change.
  ///
  /// @param device its device name in the VM; empty if unknown
  public record Member(UUID pool, UUID disk, UUID snapshot, String device) {}

  public StateRecord {
    disks = List.copyOf(disks);
    files = List.copyOf(files);
    otherDisks = Map.copyOf(otherDisks);
  }

  public StateRecord(
      UUID id,
      String vm,
      String name,
      long takenMillis,
      Consistency asked,
      @Nullable Consistency reached,
      @Nullable String program,
      List<Member> disks,
      List<VmFile> files) {
    this(id, vm, name, takenMillis, asked, reached, program, disks, files, null);
  }

  public StateRecord(
      UUID id,
      String vm,
      String name,
      long takenMillis,
      Consistency asked,
      @Nullable Consistency reached,
      @Nullable String program,
      List<Member> disks,
      List<VmFile> files,
      @Nullable UUID vmId) {
    this(id, vm, name, takenMillis, asked, reached, program, disks, files, vmId, Map.of());
  }

  /// Null if the VM had no id, if an earlier version saved the state, or if a copy has inherited
  /// it.
  public @Nullable UUID permanentVmId() {
    return ReplicaState.INHERITED.equals(vmId) ? null : vmId;
  }

  public StateRecord withVmId(@Nullable UUID changed) {
    return new StateRecord(
        id, vm, name, takenMillis, asked, reached, program, disks, files, changed, otherDisks);
  }

  public StateRecord withOtherDisks(Map<UUID, UUID> changed) {
    return new StateRecord(
        id, vm, name, takenMillis, asked, reached, program, disks, files, vmId, changed);
  }

  StateRecord sealed(Consistency now, List<VmFile> kept) {
    return new StateRecord(
        id, vm, name, takenMillis, asked, now, program, disks, kept, vmId, otherDisks);
  }

  /// Replaces the provisional snapshot ids of these disks.
  StateRecord withSnapshots(Map<UUID, UUID> byDisk, long taken) {
    List<Member> bound =
        disks.stream()
            .map(each ->
                new Member(
                    each.pool,
                    each.disk,
                    byDisk.getOrDefault(each.disk, each.snapshot),
                    each.device))
            .toList();
    return new StateRecord(
        id, vm, name, taken, asked, reached, program, bound, files, vmId, otherDisks);
  }

  /// The same state after these disks have moved to a pool.
  public StateRecord withPool(Set<UUID> moved, UUID pool) {
    List<Member> members =
        disks.stream()
            .map(it ->
                moved.contains(it.disk) ? new Member(pool, it.disk, it.snapshot, it.device) : it)
            .toList();
    return new StateRecord(
        id, vm, name, takenMillis, asked, reached, program, members, files, vmId, otherDisks);
  }

  /// True if all content has been written.
  boolean sealed() {
    return reached != null;
  }

  String encode() {
    Args args =
        new Args()
            .with(VERSION_KEY, VERSION)
            .with("id", id)
            .with("vm", vm)
            .with("vm-id", vmId)
            .with("name", name)
            .with("taken", takenMillis)
            .with("asked", asked)
            .with("reached", reached)
            .with("program", program)
            .with("disks", disks.size());
    for (int i = 0; i < disks.size(); i++) {
      Member disk = disks.get(i);
      args.withList("disk-" + i, List.of(disk.pool, disk.disk, disk.snapshot))
          .with("device-" + i, disk.device);
    }
    args.withList("files", files.stream().map(VmFile::name).toList());
    files.forEach(file -> args.with("place-" + file.name(), file.file()));
    new TreeMap<>(otherDisks).forEach((layer, disk) -> args.with(OTHER_DISK + layer, disk));
    return args.encode();
  }

  /// Null if the text is damaged or of a later version.
  static @Nullable StateRecord decode(String text) {
    try {
      Args args = Args.decode(text);
      if (args.number(VERSION_KEY) != VERSION) {
        return null;
      }
      List<Member> disks = new ArrayList<>();
      for (int i = 0; i < args.number("disks"); i++) {
        List<String> ids = args.list("disk-" + i);
        disks.add(
            new Member(
                UUID.fromString(ids.get(0)),
                UUID.fromString(ids.get(1)),
                UUID.fromString(ids.get(2)),
                args.text("device-" + i)));
      }
      Map<UUID, UUID> others = new HashMap<>();
      for (String key : args.keys()) {
        if (key.startsWith(OTHER_DISK)) {
          others.put(UUID.fromString(key.substring(OTHER_DISK.length())), args.id(key));
        }
      }
      String reached = args.textOrNull("reached");
      return new StateRecord(
          args.id("id"),
          args.text("vm"),
          args.text("name"),
          args.number("taken"),
          Consistency.valueOf(args.text("asked")),
          reached == null ? null : Consistency.valueOf(reached),
          args.textOrNull("program"),
          disks,
          args.list("files").stream()
              .map(name -> new VmFile(name, Path.of(args.text("place-" + name))))
              .toList(),
          args.idOrNull("vm-id"),
          others);
    } catch (IllegalArgumentException | IllegalStateException | IndexOutOfBoundsException _) {
      return null;
    }
  }
}
