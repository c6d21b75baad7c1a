// SPDX-License-Identifier: Apache-2.0
package io.varve.api.system;

import io.varve.api.Doc;
import java.time.Instant;
import org.jspecify.annotations.Nullable;

@Doc("A destination that may be away.")
public record Drive(
    @Doc("The pool, or `repo::NAME`, or `HOST:POOL`.") String destination,
    @Doc("Its directory; null unless it is on this host.") @Nullable String path,
    @Doc("Whether it is connected and up to date.") DriveState state,
    @Doc("When the newest snapshot of its most outdated copy was taken; null if it has none.")
        @Nullable Instant copied,
    @Doc("When it must have been updated again.") Instant due) {}
