// SPDX-License-Identifier: Apache-2.0
package io.varve.api.vm;

import io.varve.api.Doc;

@Doc("Names a snapshot of a VM.")
public record ShowVmDefinition(@Doc("The VM.") String vm, @Doc("The snapshot.") String snapshot) {}
