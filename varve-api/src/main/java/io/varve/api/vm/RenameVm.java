// SPDX-License-Identifier: Apache-2.0
package io.varve.api.vm;

import io.varve.api.Doc;

@Doc("Renames a VM, its libvirt domain, which must be off, and the disks named after it.")
public record RenameVm(@Doc("Its name.") String vm, @Doc("The new name.") String name) {}
