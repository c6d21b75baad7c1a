// SPDX-License-Identifier: Apache-2.0
package io.varve.api.audit;

import io.varve.api.Doc;
import org.jspecify.annotations.Nullable;

public record FollowEvents(
    @Doc(
            "Start after this ID; 0 for the oldest record. The default is now. The header"
                + " `Last-Event-ID` overrides it.")
        @Nullable Long after,
    @Doc("Send only records that affect this pool.") @Nullable String pool) {}
