// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.vm;

import java.util.List;
import java.util.function.Predicate;
import org.jspecify.annotations.Nullable;

/// All that the checks and an idle upkeep need of a VM, from one reading of each definition. They
/// ask the hypervisor again only where this leaves a doubt.
///
/// @param firmware null if the driver has not read it
/// @param mayHaveSnapshots false if the hypervisor has no snapshots of its own
/// @param mayBeSavedToFile false unless [StoredVm#isSavedToFile]
/// @param isUnedited true for an earlier boot definition if [RunningVm#isEditedSince] is known to
///   be false
public record VmSurvey(
    VmDescription description,
    @Nullable Firmware firmware,
    boolean autostart,
    boolean mayHaveSnapshots,
    boolean mayBeSavedToFile,
    Predicate<String> isUnedited) {

  /// The results of [RunningVm#firmware], [RunningVm#files] and [RunningVm#hasRun].
  public record Firmware(List<FirmwareStore> stores, List<VmFile> files, boolean hasRun) {}
}
