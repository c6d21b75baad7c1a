// SPDX-License-Identifier: Apache-2.0
package io.varve.api.relocate;

import io.varve.api.Doc;

@Doc("Takes in the snapshots, overlays and chain changes that other programs have made to a VM.")
public record TakeInVm(
    @Doc("The VM.") String vm,
    @Doc("Proceed even if a part of libvirt's snapshots cannot be taken in.") boolean allowLoss,
    @Doc("Only check the request, and return its plan.") boolean dryRun) {}
