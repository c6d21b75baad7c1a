// SPDX-License-Identifier: Apache-2.0
package io.varve.api.disk;

import io.varve.api.Doc;
import io.varve.api.pool.IoMode;
import org.jspecify.annotations.Nullable;

@Doc("Changes the settings of a disk. Absent fields stay as they are.")
public record SetDisk(
    @Doc("The pool of the disk; by default, the only pool that has a disk of this name.")
        @Nullable String pool,
    @Doc("The name of the disk.") String disk,
    @Doc("Requests per second, at least 10; 0 removes the limit.") @Nullable Long iops,
    @Doc("Bytes read and written per second, such as 100M; at least 1M; 0 removes the limit.")
        @Nullable String bandwidth,
    @Doc("Applies when a server next opens the disk.") @Nullable IoMode ioMode) {}
