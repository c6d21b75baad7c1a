// SPDX-License-Identifier: Apache-2.0
package io.varve.api.data;

import io.varve.api.Doc;
import io.varve.api.HostPath;
import org.jspecify.annotations.Nullable;

@Doc("Writes to a disk and flushes it. The data comes from `from` or `pattern`.")
public record WriteDisk(
    @Doc("The pool of the disk; by default, the only pool that has a disk of this name.")
        @Nullable String pool,
    @Doc("The name of the disk.") String disk,
    @Doc("The first byte.") long offset,
    @Doc("Write the content of this file on the server.") @HostPath @Nullable String from,
    @Doc("Write this byte, from 0 to 255, `length` times.") @Nullable Long pattern,
    @Doc("Write at most this many bytes; with `pattern`, exactly this many.") @Nullable Long length,
    @Doc("Return the I/O that the write caused.") boolean io) {}
