// SPDX-License-Identifier: Apache-2.0
package io.varve.api.recovery;

import io.varve.api.Doc;
import org.jspecify.annotations.Nullable;

@Doc("Names an unfinished restore.")
public record RestoreRequest(
    @Doc("The name of its VM.") String name,
    @Doc("Its pool; needed if several pools have a restore of that name.") @Nullable String pool) {}
