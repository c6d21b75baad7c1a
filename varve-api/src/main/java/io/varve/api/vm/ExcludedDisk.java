// SPDX-License-Identifier: Apache-2.0
package io.varve.api.vm;

import io.varve.api.Doc;
import org.jspecify.annotations.Nullable;

@Doc("A disk of a VM that an operation leaves out.")
public record ExcludedDisk(
    @Doc("The VM's name for it, if known.") @Nullable String device,
    @Doc("What it is, such as `network disk rbd:vms/data`.") String source,
    @Doc("False if the guest can only read it.") boolean writable) {}
