// SPDX-License-Identifier: Apache-2.0
package io.varve.api.vm;

import io.varve.api.Doc;
import java.util.List;

@Doc("The result of repairing a VM's definition.")
public record DefinedVm(
    @Doc("The VM.") String vm,
    @Doc("Empty if nothing was changed.") List<DefinitionChange> changes) {}
