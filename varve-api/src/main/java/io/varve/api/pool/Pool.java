// SPDX-License-Identifier: Apache-2.0
package io.varve.api.pool;

import com.fasterxml.jackson.annotation.JsonInclude;
import io.varve.api.Doc;
import java.util.List;
import java.util.UUID;
import org.jspecify.annotations.Nullable;

@Doc("A place that holds disks.")
public record Pool(
    @Doc("The pool's id.") UUID id,
    @Doc("Its name.") String name,
    @Doc("Its kind of storage.") PoolKind kind,
    @Doc("Its directory or block device on the server.") String path,
    @Doc("The members that count towards a majority.") QuorumProfile profile,
    @Doc("When it is compacted automatically.") CompactionSettings compaction,
    @Doc("The hosts that share it; empty for this host only.") List<String> hosts,
    @Doc("Members that vote but hold no disks.") List<String> witnesses,
    @Doc("Number of disks.") int disks,
    @Doc("Number of snapshots.") int snapshots,
    @Doc("Number of layer files, including retired ones.") int layers,
    @Doc("Space that the layer files use.") long allocatedBytes,
    @Doc("New layers have subclusters.") boolean extendedL2,
    @Doc("Its storage; null in lists, and if the pool is unreachable.") @Nullable Storage store,
    @Doc("The operations that it supports.") Capabilities verbs,
    @Doc("Why it cannot be used now.") @Nullable String problem,
    @Doc("How long deleted snapshots and disks stay recoverable.") long undeleteSeconds,
    @Doc("It is there for replicas or mirrors, so no default puts a VM there. Only in lists.")
        @JsonInclude(JsonInclude.Include.NON_NULL)
        @Nullable Boolean backup) {}
