// SPDX-License-Identifier: Apache-2.0
package io.varve.api.scrub;

import io.varve.api.Doc;
import org.jspecify.annotations.Nullable;

@Doc("Makes upkeep scrub a pool.")
public record SetScrubSchedule(
    String pool,
    @Doc("Verify each layer once in this time, such as 30d; `never` to stop.") String every,
    @Doc("Bytes per second, such as 50M; 0 for no limit. Default: 200M.") @Nullable String rate,
    @Doc("Has no effect: a scheduled scrub always repairs what it can.") boolean repair) {}
