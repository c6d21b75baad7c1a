// SPDX-License-Identifier: Apache-2.0
package io.varve.api.schedule;

import io.varve.api.Doc;
import org.jspecify.annotations.Nullable;

@Doc("Takes due snapshots, applies retention and expiry, updates replicas and runs jobs.")
public record RunUpkeep(
    @Doc("Only this pool, and the VMs that have a disk in it.") @Nullable String pool,
    @Doc("Only report the snapshots that would be taken and deleted.") boolean dryRun) {}
