// SPDX-License-Identifier: Apache-2.0
package io.varve.api.relocate;

import io.varve.api.Doc;
import io.varve.api.vm.ExcludedDisk;
import java.util.List;
import org.jspecify.annotations.Nullable;

@Doc("What an adoption, a release or a move did, or would do.")
public record RelocationReport(
    @Doc("Null if a disk is moved by itself.") @Nullable String vm,
    @Doc("False for a dry run.") boolean done,
    @Doc("Empty if there was nothing left to do.") List<RelocatedDisk> disks,
    @Doc("The VM's devices that stay as they are.") List<ExcludedDisk> excluded,
    @Doc("What is left out or left behind.") List<String> notes) {}
