// SPDX-License-Identifier: Apache-2.0
package io.varve.api.vm;

import io.varve.api.Doc;

@Doc("Finds the VMs that an argument of the command line stands for.")
public record ResolveVmList(
    @Doc("Names with commas between them, or the name of a libvirt domain.") String list,
    @Doc("Accept a domain that is not registered, instead of refusing it.") boolean domains) {}
