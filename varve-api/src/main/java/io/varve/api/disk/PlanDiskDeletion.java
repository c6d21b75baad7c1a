// SPDX-License-Identifier: Apache-2.0
package io.varve.api.disk;

import io.varve.api.Doc;
import java.util.List;
import org.jspecify.annotations.Nullable;

@Doc("Finds the disks to delete, and checks that none is in use.")
public record PlanDiskDeletion(
    @Doc("Each as NAME or POOL/NAME; `*`, `?` and `[…]` are wildcards.") List<String> disks,
    @Doc("Also delete their snapshots.") boolean withSnapshots,
    @Doc(
            "How long it stays recoverable: `90min`, `24h`, `7d` or `none`; by default, the "
                + "pool's setting.")
        @Nullable String grace,
    @Doc("Calculate what each delete would free, instead of checking that it is unused.")
        boolean previews,
    @Doc("For a single disk, return the notes of its preview.") boolean notes) {}
