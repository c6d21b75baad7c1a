// SPDX-License-Identifier: Apache-2.0
package io.varve.api.protection;

import io.varve.api.Doc;
import io.varve.api.backup.RepositoryLock;
import io.varve.api.backup.RepositoryVerification;
import io.varve.api.recovery.DrillSummary;
import io.varve.api.system.AttentionItem;
import io.varve.api.system.Drive;
import io.varve.api.system.OverviewRow;
import io.varve.api.system.PoolSummary;
import io.varve.api.system.Verdict;
import java.time.Instant;
import java.util.List;
import org.jspecify.annotations.Nullable;

@Doc("The protection of all VMs.")
public record Status(
    @Doc("False if an item is urgent.") boolean ok,
    @Doc("When it was collected.") Instant time,
    @Doc("The registered VMs, by name.") List<OverviewRow> vms,
    @Doc("The pools, by name.") List<PoolSummary> pools,
    @Doc("The same items as in the overview.") List<AttentionItem> attention,
    @Doc(
            "The libvirt domains that are not registered; empty unless the caller is an"
                + " administrator.")
        List<Domain> domains,
    @Doc("The repositories with Object Lock; empty for a caller who is limited to pools.")
        List<RepositoryLock> repositories,
    @Doc("The destinations that may be away.") List<Drive> drives,
    @Doc("The last drill; null if there was none, and for a caller who is limited to pools.")
        @Nullable DrillSummary drill,
    @Doc(
            "The repositories that this host has written to; empty for a caller who is limited to"
                + " pools.")
        List<RepositoryVerification> verifications,
    @Doc("Null only from a server of an earlier release.") @Nullable Verdict verdict) {}
