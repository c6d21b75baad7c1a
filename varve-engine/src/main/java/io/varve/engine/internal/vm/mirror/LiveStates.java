// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.vm.mirror;

import io.varve.engine.catalog.DiskRow;
import io.varve.engine.internal.access.machine.RegisteredVm;
import io.varve.engine.internal.store.lifecycle.GenerationRow;
import io.varve.engine.internal.store.lifecycle.PredecessorRow;
import io.varve.engine.internal.store.pool.Context;
import io.varve.engine.internal.store.tree.ResolvedDisk;
import io.varve.engine.model.Consistency;
import io.varve.engine.replica.BackupTarget;
import io.varve.engine.replica.LiveState;
import io.varve.engine.replica.ReplicaSnapshot;
import io.varve.engine.replica.ReplicaState;
import io.varve.engine.vm.VmBackup;
import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.time.Instant;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.TreeMap;
import java.util.UUID;
import org.jspecify.annotations.Nullable;

/// Describes what was read from a VM's images, in the form of a snapshot of its mirrors.
///
/// @param definition null if the images are not the disks of a domain
/// @param firmware the contents of the VM's files, by their names
record LiveStates(
    Context context,
    RegisteredVm vm,
    @Nullable String program,
    @Nullable String definition,
    Map<String, byte[]> firmware,
    long instant) {

  /// @param automatic see [ReplicaSnapshot#automatic]
  record Label(String name, boolean automatic, String description) {}

  /// One disk, with its mirror.
  record Member(String device, ResolvedDisk mirror, VmBackup.Image image) {}

  LiveState of(Label label, List<Member> members, Consistency asked, Consistency reached)
      throws IOException {
    Instant taken = Instant.ofEpochMilli(instant);
    List<BackupTarget.Disk> disks = new ArrayList<>();
    List<ReplicaState.Member> parts = new ArrayList<>();
    Map<String, VmBackup.Image> images = new HashMap<>();
    for (Member each : members) {
      DiskRow disk = each.mirror.disk();
      UUID id = context.newId();
      ReplicaSnapshot snapshot =
          new ReplicaSnapshot(
              id,
              id,
              label.name,
              null,
              taken,
              each.image.size(),
              label.description,
              label.automatic,
              List.of());
      disks.add(
          new BackupTarget.Disk(
              disk.name(),
              each.mirror.address(),
              disk.id(),
              GenerationRow.number(context, disk),
              snapshot,
              List.of(),
              disk.family(),
              false,
              PredecessorRow.of(context, disk)));
      parts.add(new ReplicaState.Member(disk.name(), id, each.device));
      images.put(disk.name(), each.image);
    }
    Map<String, byte[]> files = new TreeMap<>();
    firmware.forEach((name, content) -> files.put(ReplicaState.FILE + name, content));
    if (definition != null) {
      files.put(ReplicaState.DEFINITION, definition.getBytes(StandardCharsets.UTF_8));
    }
    Map<String, Long> sizes = new TreeMap<>();
    files.forEach((name, content) -> sizes.put(name, (long) content.length));
    UUID vmId = Objects.requireNonNull(vm.vmId());
    ReplicaState state =
        new ReplicaState(
            context.newId(),
            vm.name(),
            label.name,
            taken,
            asked,
            reached,
            program,
            parts,
            List.of(),
            sizes,
            vmId);
    return new LiveState(vmId, state, disks, images, files);
  }
}
