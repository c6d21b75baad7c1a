// SPDX-License-Identifier: Apache-2.0
package io.varve.api.disk;

import io.varve.api.Doc;
import org.jspecify.annotations.Nullable;

@Doc("Creates an empty disk.")
public record CreateDisk(
    @Doc("The pool for the new disk; it may be omitted if there is only one.")
        @Nullable String pool,
    @Doc("The name of the new disk, without the pool.") String name,
    @Doc("Virtual size, such as `10G`, `1.5T` or bytes; rounded up to a multiple of 512.")
        String size,
    @Doc(
            "A power of two from `512` to `2M`; `64K` by default, or `128K` above 128 GiB with"
                + " subclusters.")
        @Nullable String clusterSize,
    @Doc("Use subclusters, which is the default on virtual storage.") boolean extendedL2,
    @Doc("3 by default, or 2 for very old readers.") @Nullable Integer qcow2Version,
    @Doc("If the pool is a block device, overwrite its content.") boolean formatDevice) {}
