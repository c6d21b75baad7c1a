// SPDX-License-Identifier: Apache-2.0
package io.varve.api.vm;

import io.varve.api.Doc;

@Doc("The definition that was stored with a snapshot.")
public record VmDefinition(
    @Doc("The VM.") String vm,
    @Doc("The snapshot.") String snapshot,
    @Doc("libvirt's XML, or the command line of plain QEMU.") String definition) {}
