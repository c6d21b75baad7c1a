// SPDX-License-Identifier: Apache-2.0
package io.varve.api.recovery;

import io.varve.api.Doc;
import java.util.List;
import java.util.UUID;
import org.jspecify.annotations.Nullable;

@Doc("The replicas of one VM in one pool.")
public record RestorableVm(
    @Doc("The VM's name on its own host.") String vm,
    @Doc("Its permanent id, if the sender gave it.") @Nullable UUID id,
    @Doc("`POOL` or `HOST:POOL`.") String location,
    @Doc("The `source` of a request that restores it.") String source,
    @Doc("The names of its replicas in that pool.") List<String> disks,
    @Doc("Its VM snapshots, oldest first.") List<RestorableSnapshot> snapshots) {}
