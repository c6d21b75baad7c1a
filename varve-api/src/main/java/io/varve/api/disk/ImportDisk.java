// SPDX-License-Identifier: Apache-2.0
package io.varve.api.disk;

import io.varve.api.Doc;
import io.varve.api.HostPath;
import org.jspecify.annotations.Nullable;

@Doc("Copies an image into a pool.")
public record ImportDisk(
    @Doc("The pool for the new disk; it may be omitted if there is only one.")
        @Nullable String pool,
    @Doc("The name of the new disk, without the pool.") String name,
    @Doc("The image on the server.") @HostPath String file,
    @Doc(
            "Qcow2, raw, vmdk, vpc (or vhd), vhdx, vdi, qcow, qed, parallels, bochs or "
                + "cloop; detected by default.")
        @Nullable String format) {}
