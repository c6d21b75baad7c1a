// SPDX-License-Identifier: Apache-2.0
package io.varve.api.vm;

import com.fasterxml.jackson.annotation.JsonInclude;
import io.varve.api.Doc;
import io.varve.api.disk.DiskDeletionPreview;
import java.util.List;
import org.jspecify.annotations.Nullable;

@Doc("What deleting a VM, or one of its snapshots, would do.")
public record VmDeletionPreview(
    @Doc("The VM.") String vm,
    @Doc("The snapshot, or null for the whole VM.") @Nullable String snapshot,
    @Doc("The effect on each disk.") List<DiskDeletionPreview> previews,
    @Doc("What would not be deleted.") List<ExcludedDisk> excluded,
    @Doc("Saved memory that would be deleted.") long memoryBytes,
    @Doc("True if a disk on virtual storage would get no grace period.") boolean withoutGrace,
    @Doc("The parts of the VM's protection that would end.") List<String> ended,
    @Doc(
            "True if the VM's disks stay in place, and only their mirrors are affected; otherwise"
                + " absent.")
        @JsonInclude(JsonInclude.Include.NON_NULL)
        @Nullable Boolean mirrored,
    @Doc("True if the libvirt definition would be deleted.") boolean undefines,
    @Doc("How long the VM would stay recoverable; 0 if it would not.") long recoverableSeconds,
    @Doc(
            "The repositories whose backup of the snapshot would be deleted; absent if there are"
                + " none.")
        @JsonInclude(JsonInclude.Include.NON_EMPTY)
        List<String> repositories) {}
