// SPDX-License-Identifier: Apache-2.0
package io.varve.api.scrub;

import io.varve.api.AdminOnly;
import io.varve.api.Doc;
import org.jspecify.annotations.Nullable;

@Doc("Verifies frozen layers and VM states against their checksums, and computes missing ones.")
public record Scrub(
    @Doc("Default: all pools on virtual storage.") @Nullable String pool,
    @Doc("Only this disk's layers and those that back them. Needs `pool`.") @Nullable String disk,
    @Doc("Bytes per second, such as 50M; 0 for no limit. Default: 200M.") @Nullable String rate,
    @Doc("Read only what has recorded damage.") boolean damaged,
    @Doc("Repair damage from replicas.") boolean repair,
    @Doc("Repair from here: POOL, HOST:POOL or repo::NAME. Default: every recorded replica.")
        @Nullable String from,
    @AdminOnly @Doc("Also overwrite replicas that match their checksums but differ from `from`.")
        boolean trustSource,
    @AdminOnly
        @Doc(
            "Also undo what another program has written to a frozen layer. Needs `pool` and"
                + " `repair`.")
        boolean discardChanges) {}
