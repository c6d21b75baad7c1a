// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.integrity;

import java.time.Duration;

/// How upkeep scrubs a pool, and repairs it from its replicas.
///
/// @param every each layer is verified once in this time
/// @param bytesPerSecond 0 for no limit
public record ScrubSchedule(Duration every, long bytesPerSecond) {}
