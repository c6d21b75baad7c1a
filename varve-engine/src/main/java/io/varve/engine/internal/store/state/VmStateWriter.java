// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.store.state;

import io.varve.engine.model.Consistency;
import io.varve.engine.vm.RunningVm;
import io.varve.engine.vm.SwitchOutcome;
import io.varve.engine.vm.VmException;
import io.varve.engine.vm.VmFile;
import java.io.IOException;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.function.Function;
import org.jspecify.annotations.Nullable;

/// Writes the state of a VM during its snapshot. The order is [#begin], switch the disks, [#seal],
/// [#complete], commit the snapshots.
///
/// After the switch no method throws; [#troubles] lists what could not be saved.
public final class VmStateWriter {
  /// Lists the files that a VM has besides its disks.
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

  /// @param vm null if it is off and has no stored definition
  /// @param whole true for a snapshot of the whole VM, false for one of some disks
  /// @param layer the file of any layer of the VM's disks
  public static VmStateWriter begin(
      StateFolder folder, StateRecord record, @Nullable RunningVm vm, boolean whole, Path layer)
      throws IOException {
    // The state of individual disks has no further content, so it is sealed at once.
    boolean known = !whole && record.asked() == Consistency.CRASH;
    StateRecord first = known ? record.sealed(Consistency.CRASH, List.of()) : record;
    VmStateWriter writer = new VmStateWriter(folder, first);
    if (vm != null && whole && record.asked() == Consistency.MEMORY) {
      String live = vm.definition();
      String boot = vm.bootDefinition();
      folder.begin(first, live, layer);
      if (!boot.equals(live)) {
        folder.addBootDefinition(first.id(), boot);
      }
    } else {
      folder.begin(first, vm == null || !whole ? null : writer.definition(vm), layer);
    }
    return writer;
  }

  /// For a definition that was read earlier.
  public static VmStateWriter begin(
      StateFolder folder, StateRecord record, @Nullable String definition, Path layer)
      throws IOException {
    folder.begin(record, definition, layer);
    return new VmStateWriter(folder, record);
  }

  /// Returns null on failure, because the disks can be restored without the definition.
  private @Nullable String definition(RunningVm vm) {
    try {
      return vm.bootDefinition();
    } catch (VmException e) {
      troubles.add("The VM's definition could not be saved: %s.".formatted(e.getMessage()));
      return null;
    }
  }

  /// The path for the guest's memory.
  public Path memory() {
    return folder.memory(record.id());
  }

  /// Saves the VM's other files and records the consistency.
  public void seal(Consistency reached, OwnFiles files) {
    seal(reached, files, VmFile::file);
  }

  /// @param contents returns the file to copy for each of them
  public void seal(Consistency reached, OwnFiles files, Function<VmFile, Path> contents) {
    if (record.sealed()) {
      return;
    }
    List<VmFile> kept = new ArrayList<>();
    try {
      for (VmFile file : files.all()) {
        add(file, contents.apply(file), kept);
      }
    } catch (IOException e) {
      troubles.add("Only the disks of this snapshot were saved: %s.".formatted(e.getMessage()));
    }
    try {
      folder.seal(record.sealed(reached, kept));
    } catch (IOException e) {
      troubles.add("Only snapshots of single disks were saved: %s.".formatted(e.getMessage()));
    }
  }

  private void add(VmFile file, Path contents, List<VmFile> kept) {
    try {
      folder.add(record.id(), new VmFile(file.name(), contents));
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

  /// The consistency that a switch has achieved.
  public static Consistency reached(SwitchOutcome outcome) {
    if (outcome.memory()) {
      return Consistency.MEMORY;
    }
    return outcome.frozen() > 0 ? Consistency.QUIESCED : Consistency.CRASH;
  }

  /// What could not be saved, a sentence each.
  public List<String> troubles() {
    return troubles;
  }

  /// Adds [#troubles] to an outcome.
  public SwitchOutcome with(SwitchOutcome outcome) {
    return outcome.and(troubles);
  }
}
