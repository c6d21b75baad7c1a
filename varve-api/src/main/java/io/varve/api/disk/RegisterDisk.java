// SPDX-License-Identifier: Apache-2.0
package io.varve.api.disk;

import io.varve.api.Doc;
import io.varve.api.HostPath;
import org.jspecify.annotations.Nullable;

@Doc("Registers an image on external storage, in place.")
public record RegisterDisk(
    @Doc("The pool for the new disk; it may be omitted if there is only one.")
        @Nullable String pool,
    @Doc("The name of the new disk, without the pool.") String name,
    @Doc("The qcow2 image on the server.") @HostPath String file) {}
