// SPDX-License-Identifier: Apache-2.0
package io.varve.api.vm;

import io.varve.api.Doc;
import org.jspecify.annotations.Nullable;

@Doc("A part of a VM's definition that a revert changes, or that a clone does not inherit.")
public record DefinitionChange(
    @Doc("What happened to it.") DefinitionChangeKind kind,
    @Doc("What it is, such as `disk vdb`.") String item,
    @Doc("The new value, or the reason.") String detail,
    @Doc("Null unless it is dropped until `defineVm` applies it, or accepts its loss.")
        @Nullable WithheldItem withheld) {}
