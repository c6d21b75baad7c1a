// SPDX-License-Identifier: Apache-2.0
package io.varve.api.schedule;

import com.fasterxml.jackson.annotation.JsonInclude;
import io.varve.api.Doc;
import org.jspecify.annotations.Nullable;

@Doc("When snapshots are taken, and how many are kept.")
public record Schedule(
    @Doc("What it applies to.") ScheduleScope kind,
    @Doc("The pool, the VM or the disk's address.") String name,
    @Doc("The retention, such as `24h,7d,4w`; `none` takes no snapshots.") String keep,
    @Doc("The interval, such as `15min` or `1d`.") String every,
    @Doc("No snapshots are taken while the file system is this full.") int stopAtPercent,
    @Doc("The guest agent freezes the file systems first.") boolean quiesce,
    @Doc("How long the guest may take to freeze, or null for the default.")
        @Nullable Long freezeTimeoutSeconds,
    @Doc("The local time of its snapshots; absent for the start of each interval.")
        @JsonInclude(JsonInclude.Include.NON_NULL)
        @Nullable String at) {}
