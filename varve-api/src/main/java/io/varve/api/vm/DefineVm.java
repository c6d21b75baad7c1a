// SPDX-License-Identifier: Apache-2.0
package io.varve.api.vm;

import io.varve.api.Doc;

@Doc("Defines a VM's missing libvirt domain, corrects its disks, or decides on withheld items.")
public record DefineVm(
    @Doc("The VM.") String vm,
    @Doc(
            "Add what a restore has withheld. Keep host paths and devices in a definition from a"
                + " replica or a shared pool.")
        boolean trustDefinition,
    @Doc("Discard what a restore has withheld.") boolean accept,
    @Doc("Only return what a restore has withheld.") boolean list) {}
