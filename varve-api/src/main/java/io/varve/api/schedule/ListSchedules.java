// SPDX-License-Identifier: Apache-2.0
package io.varve.api.schedule;

import io.varve.api.Doc;
import org.jspecify.annotations.Nullable;

@Doc("Lists schedules.")
public record ListSchedules(
    @Doc("Only those of pools, disks or VMs with this name; `*`, `?` and `[…]` are wildcards.")
        @Nullable String match,
    @Doc("The maximum number of entries to return; all by default.") @Nullable Integer limit,
    @Doc("The number of entries to skip.") @Nullable Integer offset) {}
