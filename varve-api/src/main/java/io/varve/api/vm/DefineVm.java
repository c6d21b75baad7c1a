// SPDX-License-Identifier: Apache-2.0
package io.varve.api.vm;

import io.varve.api.Doc;

@Doc("Defines a VM's missing libvirt domain, or corrects the disks of its definition.")
public record DefineVm(
    @Doc("The VM.") String vm,
    @Doc("Keep host paths and devices in a definition from a replica or a shared pool.")
        boolean trustDefinition) {}
