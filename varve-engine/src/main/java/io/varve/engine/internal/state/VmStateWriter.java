// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.state;

import io.varve.engine.model.Consistency;
import io.varve.engine.vm.RunningVm;
import io.varve.engine.vm.SwitchOutcome;
import io.varve.engine.vm.VmException;
import io.varve.engine.vm.VmFile;
import java.io.IOException;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import org.jspecify.annotations.Nullable;

/// What is kept of a VM beside the snapshots of its disks, while those are taken. Order: [#begin],
/// the disks switch, [#seal], [#complete], the snapshots get their names.
///
/// Once the disks have switched nothing here fails: what could not be kept is told.
public final class VmStateWriter {
  /// Tells which files a VM has beside its disks.
  @FunctionalInterface
  public interface OwnFiles {
    List<VmFile> all() throws IOException;
  }

  private final StateFolder folder;
  private final StateRecord record;
  private final List<String> troubles = new ArrayList<>();

  private VmStateWriter(StateFolder folder, StateRecord record) {
    this.folder = folder;
    this.record = record;
  }

  /// @param vm null if it is off and nobody tells of it
  /// @param whole true for a snapshot of the whole VM, false for one of some disks
  /// @param layer of a disk of the VM
  public static VmStateWriter begin(
      StateFolder folder, StateRecord record, @Nullable RunningVm vm, boolean whole, Path layer)
      throws IOException {
    // Nothing is added to the notes on some disks, and they reach what is asked.
    boolean known = !whole && record.asked() == Consistency.CRASH;
    StateRecord first = known ? record.sealed(Consistency.CRASH, List.of()) : record;
    folder.begin(first, vm == null || !whole ? null : definition(vm, record), layer);
    return new VmStateWriter(folder, first);
  }

  private static @Nullable String definition(RunningVm vm, StateRecord record) throws VmException {
    try {
      return vm.definition();
    } catch (VmException e) {
      // Disks can be restored without it, but memory cannot be resumed.
      if (record.asked() == Consistency.MEMORY) {
        throw e;
      }
      return null;
    }
  }

  /// Where the VM's memory goes.
  public Path memory() {
    return folder.memory(record.id());
  }

  /// Adds what the VM has beside its disks, and notes what was reached.
  public void seal(Consistency reached, OwnFiles files) {
    if (record.sealed()) {
      return;
    }
    try {
      List<VmFile> kept = new ArrayList<>();
      for (VmFile file : files.all()) {
        add(file, kept);
      }
      folder.seal(record.sealed(reached, kept));
    } catch (IOException e) {
      troubles.add("Only the disks of this snapshot were saved: %s.".formatted(e.getMessage()));
    }
  }

  private void add(VmFile file, List<VmFile> kept) {
    try {
      folder.add(record.id(), file);
      kept.add(file);
    } catch (IOException e) {
      troubles.add("%s could not be saved: %s.".formatted(file.file(), e.getMessage()));
    }
  }

  public void complete() {
    try {
      folder.complete(record.id());
    } catch (IOException e) {
      troubles.add("The VM state of this snapshot is incomplete: %s.".formatted(e.getMessage()));
    }
  }

  /// What a guest finds after a VM has switched.
  public static Consistency reached(SwitchOutcome outcome) {
    if (outcome.memory()) {
      return Consistency.MEMORY;
    }
    return outcome.frozen() > 0 ? Consistency.QUIESCED : Consistency.CRASH;
  }

  /// What failed here, a sentence each.
  public List<String> troubles() {
    return troubles;
  }

  /// The outcome, with what failed here.
  public SwitchOutcome with(SwitchOutcome outcome) {
    return outcome.and(troubles);
  }
}
