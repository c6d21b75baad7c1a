// SPDX-License-Identifier: Apache-2.0
package io.varve.api.scrub;

import io.varve.api.Doc;
import java.time.Instant;
import java.util.List;
import org.jspecify.annotations.Nullable;

@Doc("The checksums of a pool.")
public record ScrubStatus(
    String pool,
    @Doc("Frozen layers with checksums.") int coveredLayers,
    @Doc("Frozen layers without checksums yet.") int pendingLayers,
    @Doc("Every covered layer has been read since then.") @Nullable Instant verifiedSince,
    @Doc("The period of scheduled scrubs, such as 30d.") @Nullable String every,
    @Doc("Their limit in bytes per second; 0 for none.") @Nullable Long rate,
    @Doc("They repair damage from replicas.") boolean repair,
    List<DamagedFile> damage) {}
