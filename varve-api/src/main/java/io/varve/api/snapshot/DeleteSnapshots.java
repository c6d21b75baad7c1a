// SPDX-License-Identifier: Apache-2.0
package io.varve.api.snapshot;

import io.varve.api.Doc;
import java.util.List;
import org.jspecify.annotations.Nullable;

@Doc("Deletes any selection of snapshots. Patterns are refused.")
public record DeleteSnapshots(
    @Doc("Each as [POOL/]DISK@NAME[#ID], or [POOL/]DISK@FROM..TO for a range.")
        List<String> snapshots,
    @Doc(
            "Handle and report each disk separately; the preview is then exact for each "
                + "disk alone.")
        boolean perDisk,
    @Doc(
            "How long it stays recoverable: `90min`, `24h`, `7d` or `none`; by default, the "
                + "pool's setting.")
        @Nullable String grace,
    @Doc("Queue the merges and return, instead of running them.") boolean background) {}
