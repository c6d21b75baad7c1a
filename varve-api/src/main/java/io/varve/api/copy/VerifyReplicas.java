// SPDX-License-Identifier: Apache-2.0
package io.varve.api.copy;

import io.varve.api.Doc;
import org.jspecify.annotations.Nullable;

@Doc("Compares snapshots with their replicas by digest. Each side reads its own data.")
public record VerifyReplicas(
    @Doc("A disk, pool or VM.") String what,
    @Doc("POOL, HOST:POOL or repo::NAME. Default: every recorded replica.") @Nullable String to,
    @Doc("Every snapshot that both sides have, not only the newest.") boolean all) {}
