// SPDX-License-Identifier: Apache-2.0
package io.varve.api.run;

import io.varve.api.Channel;
import io.varve.api.Doc;
import java.time.Instant;
import org.jspecify.annotations.Nullable;

@Doc("A run, without its VMs.")
public record RunSummary(
    String id,
    @Doc("The ID of the operation, such as `keepUp`.") String operation,
    String actor,
    Channel channel,
    RunState state,
    Instant started,
    @Nullable Instant ended,
    @Doc("Such as `9 backed up, 1 failed (db)`.") String result,
    long readBytes,
    long storedBytes) {}
