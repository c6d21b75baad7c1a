// SPDX-License-Identifier: Apache-2.0
package io.varve.api.sharing;

import io.varve.api.Doc;
import io.varve.api.vm.Consistency;
import java.util.List;

@Doc("A snapshot that was taken for another host.")
public record SnapshotOfOwner(
    @Doc("Its name.") String name,
    @Doc("The disks that have it.") List<String> disks,
    @Doc("Disks of the VM that are in no pool.") List<String> left,
    @Doc("Its consistency.") Consistency reached,
    @Doc("What went wrong without failing it.") List<String> troubles) {}
