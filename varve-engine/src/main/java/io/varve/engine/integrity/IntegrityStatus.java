// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.integrity;

import java.time.Instant;
import java.util.List;
import org.jspecify.annotations.Nullable;

/// The recorded checksum status of a pool.
///
/// @param covered frozen layers with checksums
/// @param pending frozen layers without any yet
/// @param oldestVerified when the covered layer that has waited longest was last read
public record IntegrityStatus(
    int covered,
    int pending,
    @Nullable Instant oldestVerified,
    @Nullable ScrubSchedule schedule,
    List<Damage> damage) {}
