// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.vm;

import io.varve.engine.model.VmCloneChange;
import java.nio.file.Path;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.function.Predicate;
import org.jspecify.annotations.Nullable;

/// What a hypervisor reports about a VM at one time. The components are the results of the methods
/// of [RunningVm] with the same names.
///
/// @param defined the hypervisor stores a definition
/// @param countedLayers by device
/// @param chains by device, its files, the top one first; empty if the hypervisor does not report
///   them
/// @param networks those of its stored definition
/// @param withheld what a restore has left out of its stored definition, until the user decides
/// @param noSnapshot the devices that its definition marks with `snapshot='no'`
public record VmDescription(
    VmState state,
    @Nullable VmIdentity identity,
    boolean defined,
    @Nullable ManagedSave managedSave,
    List<VmDisk> disks,
    List<ServedDisk> served,
    List<NonFileDisk> nonFileDisks,
    List<DiskReference> references,
    StoredDevices storedDevices,
    Map<String, Integer> countedLayers,
    Map<String, List<Path>> chains,
    List<VmNetwork> networks,
    List<VmCloneChange> withheld,
    Set<String> noSnapshot) {
  /// The storage devices of a stored definition that have no local file.
  public record StoredDevices(List<ServedDisk> served, List<NonFileDisk> others) {
    public static final StoredDevices NONE = new StoredDevices(List.of(), List.of());
  }

  /// A VM without networks.
  public VmDescription(
      VmState state,
      @Nullable VmIdentity identity,
      boolean defined,
      @Nullable ManagedSave managedSave,
      List<VmDisk> disks,
      List<ServedDisk> served,
      List<NonFileDisk> nonFileDisks,
      List<DiskReference> references,
      StoredDevices storedDevices,
      Map<String, Integer> countedLayers,
      Map<String, List<Path>> chains) {
    this(
        state,
        identity,
        defined,
        managedSave,
        disks,
        served,
        nonFileDisks,
        references,
        storedDevices,
        countedLayers,
        chains,
        List.of(),
        List.of(),
        Set.of());
  }

  public int countedLayers(VmDisk disk) {
    return countedLayers.getOrDefault(disk.device(), 0);
  }

  public List<Path> chain(VmDisk disk) {
    return chains.getOrDefault(disk.device(), List.of());
  }

  /// All that the checks and an idle upkeep need of a VM, from one reading of each definition. They
  /// ask the hypervisor again only where this leaves a doubt.
  ///
  /// @param firmware null if the driver has not read it
  /// @param mayHaveSnapshots false if the hypervisor has no snapshots of its own
  /// @param mayBeSavedToFile false unless [StoredVm#isSavedToFile]
  /// @param isUnedited true for an earlier boot definition if [RunningVm#isEditedSince] is known to
  ///   be false
  public record Survey(
      VmDescription description,
      @Nullable Firmware firmware,
      boolean autostart,
      boolean mayHaveSnapshots,
      boolean mayBeSavedToFile,
      Predicate<String> isUnedited) {

    /// The results of [RunningVm#firmware], [RunningVm#files] and [RunningVm#hasRun].
    public record Firmware(List<FirmwareStore> stores, List<VmFile> files, boolean hasRun) {}
  }
}
