// SPDX-License-Identifier: Apache-2.0
package io.varve.api.doctor;

import io.varve.api.Doc;
import org.jspecify.annotations.Nullable;

@Doc("One problem in a pool.")
public record Finding(
    @Doc("Its kind.") FindingKind kind,
    @Doc("The file concerned, on the server.") @Nullable String file,
    @Doc("What is wrong.") String problem,
    @Doc("The automatic repair; null if there is none.") @Nullable String repair,
    @Doc("The manual fix.") @Nullable String cure,
    @Doc("True if it was repaired.") boolean mended) {}
