// SPDX-License-Identifier: Apache-2.0
package io.varve.api.schedule;

import io.varve.api.Doc;
import org.jspecify.annotations.Nullable;

@Doc("Creates or changes a schedule. Settings that are left out stay as they are.")
public record SetSchedule(
    @Doc("A pool, disk or VM; prefix an ambiguous name with `pool:`, `disk:` or `vm:`.")
        String what,
    @Doc(
            "The retention, such as `24h,7d,4w`, a number for the last N, or `none`; "
                + "required for a new schedule.")
        @Nullable String keep,
    @Doc("The interval; by default the shortest unit in `keep`.") @Nullable String every,
    @Doc("Take no snapshots while the file system is this full; `90%` by default.")
        @Nullable String stopAt,
    @Doc("How long the guest may take to freeze; requires `quiesce`.")
        @Nullable String freezeTimeout,
    @Doc("Freeze the file systems of a running VM through its guest agent.")
        @Nullable Boolean quiesce,
    @Doc("The local time of daily or rarer snapshots, such as `02:00`.") @Nullable String at,
    @Doc("If false, a retention that deletes existing history is refused as `not-confirmed`.")
        @Nullable Boolean confirmed) {}
