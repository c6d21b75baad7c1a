// SPDX-License-Identifier: Apache-2.0
package io.varve.api.protection;

import io.varve.api.Doc;

@Doc("Removes the schedule, replication and boot test of a VM. Snapshots and replicas stay.")
public record UnprotectVm(
    @Doc("The VM.") String vm, @Doc("Only return the plan.") boolean dryRun) {}
