// SPDX-License-Identifier: Apache-2.0
package io.varve.api.sharing;

import io.varve.api.Doc;
import java.util.List;
import org.jspecify.annotations.Nullable;

@Doc("The hooks of a snapshot that another host's upkeep or replication has ordered.")
public record RunHooks(
    @Doc("The VM that the disks belong to.") @Nullable String vm,
    @Doc("The disks' addresses.") List<String> disks,
    @Doc("The snapshot's name.") String snapshot,
    @Doc("Null before the snapshot; afterwards, whether it was taken.") @Nullable Boolean taken) {}
