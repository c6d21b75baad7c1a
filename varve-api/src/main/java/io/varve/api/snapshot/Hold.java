// SPDX-License-Identifier: Apache-2.0
package io.varve.api.snapshot;

import io.varve.api.Doc;
import java.time.Instant;
import org.jspecify.annotations.Nullable;

@Doc("A hold, which protects a snapshot from deletion.")
public record Hold(
    @Doc("The snapshot, as POOL/DISK@NAME.") String snapshot,
    @Doc("Who placed it; null if only the file records the hold.") @Nullable String holder,
    @Doc("Why it was placed.") @Nullable String reason,
    @Doc("When it was placed.") Instant since) {}
