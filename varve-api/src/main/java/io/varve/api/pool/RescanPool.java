// SPDX-License-Identifier: Apache-2.0
package io.varve.api.pool;

import io.varve.api.Doc;
import java.util.List;
import java.util.UUID;

@Doc("Rebuilds the metadata of a pool. The problem `mixed-files` lists the choices that it needs.")
public record RescanPool(
    @Doc("The pool.") String pool,
    @Doc("Move the layers that do not fit their backing files to the `set-aside` directory.")
        boolean setAside,
    @Doc("Backing layers to use as they are, although they are of another age than their readers.")
        List<UUID> accept,
    @Doc("The layers that their disks continue on; other active layers become snapshots.")
        List<UUID> active) {}
