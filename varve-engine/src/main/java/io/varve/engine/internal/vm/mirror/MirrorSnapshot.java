// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.vm.mirror;

import io.varve.engine.DiskAddress;
import io.varve.engine.catalog.DiskRow;
import io.varve.engine.internal.access.machine.RegisteredVm;
import io.varve.engine.internal.store.lifecycle.PendingRemark;
import io.varve.engine.internal.store.pool.Context;
import io.varve.engine.internal.store.state.StateFolder;
import io.varve.engine.internal.store.state.StateRecord;
import io.varve.engine.internal.store.state.StateSource;
import io.varve.engine.internal.store.state.VmStateWriter;
import io.varve.engine.internal.store.tree.FreeNames;
import io.varve.engine.internal.store.tree.Layers;
import io.varve.engine.internal.store.tree.ResolvedDisk;
import io.varve.engine.model.Consistency;
import io.varve.engine.model.VmSnapshotSpec;
import io.varve.engine.vm.VmFile;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.UUID;
import org.jspecify.annotations.Nullable;

/// Takes the snapshot of mirrors that have just been filled, with the VM's state of that instant.
///
/// @param definition null if the VM has none
/// @param firmware the file to copy for each of the VM's files
record MirrorSnapshot(
    MirrorDisks mirrors,
    RegisteredVm vm,
    @Nullable String program,
    @Nullable String definition,
    Map<VmFile, Path> firmware,
    long instant) {
  private Context context() {
    return mirrors.context();
  }

  /// @param disks by device
  /// @return what could not be saved, a sentence each
  List<String> take(
      Map<String, ResolvedDisk> disks,
      String name,
      VmSnapshotSpec spec,
      Consistency reached,
      PendingRemark remark) {
    List<String> notes = new ArrayList<>();
    List<String> devices = List.copyOf(disks.keySet());
    List<ResolvedDisk> filled = List.copyOf(disks.values());
    StateSource state =
        new StateSource() {
          @Override
          public void begin(UUID id, List<UUID> snapshots, long when) {
            List<StateRecord.Member> members = new ArrayList<>();
            for (int i = 0; i < filled.size(); i++) {
              DiskRow disk = filled.get(i).disk();
              members.add(
                  new StateRecord.Member(disk.pool(), disk.id(), snapshots.get(i), devices.get(i)));
            }
            notes.addAll(
                save(
                    new StateRecord(
                        id,
                        vm.name(),
                        name,
                        when,
                        spec.quiesce() ? spec.asked() : reached,
                        null,
                        program,
                        members,
                        List.of(),
                        vm.vmId()),
                    reached,
                    filled.getFirst()));
          }

          @Override
          public void seal(Consistency ignored) {}
        };
    mirrors
        .operations()
        .onDisks(
            filled.stream().map(disk -> DiskAddress.parseDisk(disk.address())).toList(),
            found -> {
              for (int i = 0; i < found.size(); i++) {
                new FreeNames(context())
                    .require(MirrorDisks.requireSame(filled.get(i), found.get(i)), name);
              }
              mirrors
                  .takeSnapshot()
                  .takeAll(
                      found,
                      name,
                      remark
                          .withVmDisks(found.stream().map(disk -> disk.disk().id()).toList())
                          .at(instant),
                      state);
              return true;
            });
    return notes;
  }

  private List<String> save(StateRecord record, Consistency reached, ResolvedDisk first) {
    DiskRow now = context().read(tx -> Layers.requireDisk(tx, first.disk().id()));
    try {
      VmStateWriter writer =
          VmStateWriter.begin(
              StateFolder.of(context(), first.poolDir()),
              record,
              definition,
              first.poolDir().file(Layers.active(context(), now)));
      writer.seal(
          reached,
          () -> List.copyOf(firmware.keySet()),
          file -> Objects.requireNonNull(firmware.get(file)));
      return writer.troubles();
    } catch (IOException e) {
      throw new UncheckedIOException(e);
    }
  }
}
