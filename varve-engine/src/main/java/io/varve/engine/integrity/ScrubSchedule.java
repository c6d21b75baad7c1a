// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.integrity;

import java.time.Duration;

/// How upkeep scrubs a pool.
///
/// @param every each layer is verified once in this time
/// @param bytesPerSecond 0 for no limit
/// @param repair damage is repaired from replicas at once
public record ScrubSchedule(Duration every, long bytesPerSecond, boolean repair) {}
