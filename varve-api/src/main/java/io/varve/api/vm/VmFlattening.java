// SPDX-License-Identifier: Apache-2.0
package io.varve.api.vm;

import io.varve.api.Doc;
import io.varve.api.clone.Flattening;
import java.util.List;

@Doc("What flattening a VM does.")
public record VmFlattening(
    @Doc("The VM.") String vm,
    @Doc("Its disks that are fast clones; empty if it is independent already.")
        List<Flattening> disks) {}
