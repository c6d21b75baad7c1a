// SPDX-License-Identifier: Apache-2.0
package io.varve.api.protection;

import com.fasterxml.jackson.annotation.JsonInclude;
import io.varve.api.Doc;
import org.jspecify.annotations.Nullable;

@Doc("One step of a change to a VM's protection.")
public record ProtectionStep(
    @Doc("What it concerns.") ProtectionPart part,
    @Doc("What it does, or has done.") String text,
    @Doc("Why it failed.") @Nullable String problem,
    @Doc("How to fix that.") @Nullable String cure,
    @Doc("The destination of a `replica` step.") @JsonInclude(JsonInclude.Include.NON_NULL)
        @Nullable String destination) {}
