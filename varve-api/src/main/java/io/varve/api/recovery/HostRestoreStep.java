// SPDX-License-Identifier: Apache-2.0
package io.varve.api.recovery;

import io.varve.api.Doc;
import org.jspecify.annotations.Nullable;

@Doc("One step of a host's restore.")
public record HostRestoreStep(
    @Doc("What it concerns.") HostRestorePart part,
    @Doc("What it does, or has done.") String text,
    @Doc("The code of its problem; null unless it has failed.") @Nullable String code,
    @Doc("Why it failed.") @Nullable String problem,
    @Doc("How to fix that.") @Nullable String cure) {}
