// SPDX-License-Identifier: Apache-2.0
package io.varve.api.pool;

import io.varve.api.Doc;
import io.varve.api.HostPath;
import org.jspecify.annotations.Nullable;

@Doc("Creates a pool.")
public record CreatePool(
    @Doc("Letters, digits, `.`, `_` and `-`.") String name,
    @Doc(
            "Absolute path on the server: a directory, or for external storage also a block"
                + " device.")
        @HostPath
        String folder,
    @Doc("Virtual by default.") @Nullable PoolKind kind,
    @Doc("Quorum by default.") @Nullable QuorumProfile profile,
    @Doc("Create layers without subclusters, for QEMU older than 5.2.") boolean noExtendedL2,
    @Doc("Share it with the hosts of the cluster, or add the shared pool in this directory.")
        boolean shared,
    @Doc("Accept a file system that is not known to fence a host that has lost its locks.")
        boolean trustStore) {}
