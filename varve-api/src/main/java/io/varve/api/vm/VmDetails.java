// SPDX-License-Identifier: Apache-2.0
package io.varve.api.vm;

import com.fasterxml.jackson.annotation.JsonUnwrapped;
import io.varve.api.Doc;
import io.varve.api.recovery.Verification;
import java.util.List;

@Doc("A VM with what its storage allows.")
public record VmDetails(
    @JsonUnwrapped Vm vm,
    @Doc("True if it has a disk on external storage, where a revert restores the memory.")
        boolean externalStorage,
    @Doc("Snapshots whose memory fits the VM's current disks.") List<String> resumableSnapshots,
    @Doc("Devices that name a file of a pool which is not the active layer of a disk.")
        List<String> outdatedDevices,
    @Doc("The latest boot test of each snapshot that has one.") List<Verification> verifications,
    @Doc(
            "Memory that is copied with the guest paused if a snapshot saves it; 0 if the "
                + "guest keeps running.")
        long memoryPauseBytes,
    @Doc("The space of each snapshot that can be measured; empty with `noSpace`.")
        List<VmSnapshotSpace> snapshotSpace,
    @Doc("The snapshots that have a description or clones.") List<VmSnapshotNotes> snapshotNotes) {}
