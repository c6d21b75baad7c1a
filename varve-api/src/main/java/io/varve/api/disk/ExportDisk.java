// SPDX-License-Identifier: Apache-2.0
package io.varve.api.disk;

import io.varve.api.Doc;
import io.varve.api.HostPath;
import org.jspecify.annotations.Nullable;

@Doc("Writes a disk or a snapshot to a standalone image.")
public record ExportDisk(
    @Doc("The pool of the disk; by default, the only pool that has a disk of this name.")
        @Nullable String pool,
    @Doc("The name of the disk.") String disk,
    @Doc("The name of a snapshot; by default, the disk's current state.") @Nullable String snapshot,
    @Doc("The image to create on the server.") @HostPath String file,
    @Doc("`qcow2` or `raw`; by default, taken from the file name extension.")
        @Nullable String format,
    @Doc("Overwrite the file if it exists.") boolean replace,
    @Doc("Compress a qcow2 image.") @Nullable CompressionType compress) {}
