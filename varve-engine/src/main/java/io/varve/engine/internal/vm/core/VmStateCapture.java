// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.vm.core;

import io.varve.engine.internal.access.machine.ServedFiles;
import io.varve.engine.internal.access.machine.VmConnector;
import io.varve.engine.internal.access.machine.VmFirmware;
import io.varve.engine.internal.access.machine.VmMembership;
import io.varve.engine.internal.access.machine.VmSession;
import io.varve.engine.internal.store.journal.Args;
import io.varve.engine.internal.store.pool.Context;
import io.varve.engine.internal.store.pool.PoolDirectory;
import io.varve.engine.internal.store.state.StateFolder;
import io.varve.engine.internal.store.state.StateRecord;
import io.varve.engine.internal.store.state.StateSource;
import io.varve.engine.internal.store.state.VmStateWriter;
import io.varve.engine.internal.store.tree.Layers;
import io.varve.engine.internal.store.tree.ResolvedDisk;
import io.varve.engine.model.Consistency;
import io.varve.engine.vm.RunningVm;
import io.varve.engine.vm.VmDisk;
import io.varve.engine.vm.VmFile;
import io.varve.engine.vm.VmGoneException;
import io.varve.engine.vm.VmState;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.UUID;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;

/// Saves a VM's state other than its disks, for snapshots that do not switch it to new layers.
public record VmStateCapture(Context context, VmConnector connector, ServedFiles servedFiles) {

  /// The state of a VM that is off.
  Draft ofOff(String vm, List<ResolvedDisk> disks, String snapshot, Consistency reached) {
    return new Draft(vm, disks, snapshot, null, reached);
  }

  Draft ofRunning(VmSession session, List<ResolvedDisk> disks, String snapshot, Consistency asked) {
    return new Draft(session.name(), disks, snapshot, session.vm(), asked);
  }

  /// Null for a VM that is off and has no stored definition.
  private @Nullable VmSession connectOrNull(String vm) throws IOException {
    VmSession session = null;
    try {
      session = connector.hypervisor(vm);
      connector.catalog().paths().addFiles(vm, session.vm().files());
      return session;
    } catch (IOException | RuntimeException e) {
      if (session != null) {
        session.close();
      }
      if (e instanceof VmGoneException) {
        return null;
      }
      throw e;
    }
  }

  /// A state that is saved during its snapshot. Only a failure to write its record stops it.
  final class Draft implements StateSource {
    private final String vm;
    private final List<ResolvedDisk> disks;
    private final String name;
    private final @Nullable RunningVm running;
    private final Consistency asked;
    private final List<String> failures = new ArrayList<>();
    private @Nullable VmStateWriter state;

    private Draft(
        String vm,
        List<ResolvedDisk> disks,
        String name,
        @Nullable RunningVm running,
        Consistency asked) {
      this.vm = vm;
      this.disks = disks;
      this.name = name;
      this.running = running;
      this.asked = asked;
    }

    @Override
    public void begin(UUID id, List<UUID> snapshots, long when) {
      try (VmSession off = running == null ? connectOrNull(vm) : null) {
        RunningVm known = off == null ? running : off.vm();
        StateRecord record = record(id, vm, name, when, asked, known, disks, snapshots);
        VmStateWriter begun = VmStateCapture.this.begin(record, disks, known);
        state = begun;
        if (running == null) {
          begun.seal(asked, known == null ? this::recordedFiles : known::files);
        }
      } catch (IOException e) {
        failures.add("Only the disks were saved: " + e.getMessage() + ".");
        if (state == null) {
          beginWithDisksOnly(id, snapshots, when, e);
        }
      }
    }

    /// Without a record, the disks' snapshots would not be one of the VM.
    private void beginWithDisksOnly(UUID id, List<UUID> snapshots, long when, IOException cause) {
      try {
        StateFolder.of(context, disks.getFirst().poolDir()).discard(id);
        StateRecord record = record(id, vm, name, when, asked, null, disks, snapshots);
        VmStateWriter begun = VmStateCapture.this.begin(record, disks, null);
        state = begun;
        if (running == null) {
          begun.seal(asked, List::of);
        }
      } catch (IOException e) {
        e.addSuppressed(cause);
        throw new UncheckedIOException(e);
      }
    }

    private List<VmFile> recordedFiles() throws IOException {
      return VmFirmware.recorded(connector.catalog(), vm).files();
    }

    @Override
    public void seal(Consistency reached) {
      if (state != null && running != null) {
        state.seal(reached, running::files);
      }
    }

    /// Warnings about what could not be saved, one sentence each.
    List<String> troubles() {
      return state == null
          ? failures
          : Stream.concat(failures.stream(), state.troubles().stream()).toList();
    }
  }

  /// Saves and seals the state of a VM for the snapshots that a revert is about to keep. The revert
  /// completes it.
  ///
  /// @param journalArgs the journal entry of each disk
  /// @param files the VM's other files, used if it has no stored definition
  /// @param atRest the consistency of its disks if it is off
  void beforeRevert(
      UUID id,
      String vm,
      List<ResolvedDisk> disks,
      List<Args> journalArgs,
      List<VmFile> files,
      Consistency atRest)
      throws IOException {
    try (VmSession session = connectOrNull(vm)) {
      RunningVm known = session == null ? null : session.vm();
      Args first = journalArgs.getFirst();
      List<UUID> snapshots = journalArgs.stream().map(each -> each.id("snapshot")).toList();
      long when = first.number("when");
      // The VM need not be off: the server closes and reverts disks while their guest is paused.
      boolean off = known == null || known.state() == VmState.OFF;
      Consistency reached = off ? atRest : Consistency.CRASH;
      StateRecord record =
          record(id, vm, first.text("keep"), when, reached, known, disks, snapshots);
      begin(record, disks, known).seal(reached, known == null ? () -> files : known::files);
    }
  }

  private StateRecord record(
      UUID id,
      String vm,
      String name,
      long when,
      Consistency asked,
      @Nullable RunningVm known,
      List<ResolvedDisk> disks,
      List<UUID> snapshots)
      throws IOException {
    Map<UUID, String> served = known == null ? Map.of() : servedFiles.devices(known);
    List<VmDisk> files = known == null ? List.of() : known.disks();
    List<StateRecord.Member> members = new ArrayList<>();
    for (int i = 0; i < disks.size(); i++) {
      ResolvedDisk disk = disks.get(i);
      members.add(
          new StateRecord.Member(
              disk.poolDir().row().id(),
              disk.disk().id(),
              snapshots.get(i),
              device(served, files, disk)));
    }
    String program = known == null ? null : known.program();
    return new VmMembership(context)
        .identify(new StateRecord(id, vm, name, when, asked, null, program, members, List.of()));
  }

  private VmStateWriter begin(
      StateRecord record, List<ResolvedDisk> disks, @Nullable RunningVm known) throws IOException {
    ResolvedDisk first = disks.getFirst();
    return VmStateWriter.begin(
        StateFolder.of(context, first.poolDir()), record, known, true, file(first));
  }

  /// The disk's active layer before the snapshot, which the definition names.
  private Path file(ResolvedDisk disk) {
    return disk.poolDir().virtual()
        ? disk.poolDir().file(PoolDirectory.fileName(disk.disk().activeLayer()))
        : disk.poolDir().file(Layers.active(context, disk.disk()));
  }

  private String device(Map<UUID, String> served, List<VmDisk> files, ResolvedDisk disk)
      throws IOException {
    String device = served.get(disk.disk().id());
    if (device != null) {
      return device;
    }
    for (VmDisk each : files) {
      if (Files.exists(each.file()) && Files.isSameFile(each.file(), file(disk))) {
        return each.device();
      }
    }
    return "";
  }
}
