// SPDX-License-Identifier: Apache-2.0
package io.varve.api.disk;

import io.varve.api.Doc;
import java.util.List;
import org.jspecify.annotations.Nullable;

@Doc("Deletes several disks, in order. Patterns are refused.")
public record DeleteDisks(
    @Doc("The disks, each as NAME or POOL/NAME.") List<String> disks,
    @Doc("Also delete their snapshots.") boolean withSnapshots,
    @Doc(
            "How long it stays recoverable: `90min`, `24h`, `7d` or `none`; by default, the "
                + "pool's setting.")
        @Nullable String grace,
    @Doc("Queue the merges and return, instead of running them.") boolean background) {}
