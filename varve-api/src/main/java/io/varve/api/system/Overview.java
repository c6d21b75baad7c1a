// SPDX-License-Identifier: Apache-2.0
package io.varve.api.system;

import com.fasterxml.jackson.annotation.JsonInclude;
import io.varve.api.Doc;
import java.time.Instant;
import java.util.List;
import org.jspecify.annotations.Nullable;

@Doc("The state of all pools, VMs and disks.")
public record Overview(
    @Doc("When it was collected.") Instant time,
    @Doc("The pools, by name.") List<PoolSummary> pools,
    @Doc("The VMs by name, then the disks that belong to no VM.") List<OverviewRow> rows,
    @Doc("What needs attention, most urgent kind first.") List<AttentionItem> attention,
    @Doc("The number of entries that match; present only with `limit` or `offset`.")
        @JsonInclude(JsonInclude.Include.NON_NULL)
        @Nullable Integer total,
    @Doc("The host name of the server.") @Nullable String host,
    @Doc("The destinations that may be away.") List<Drive> drives,
    @Doc("Null if the request selects only some rows.") @Nullable Verdict verdict) {}
