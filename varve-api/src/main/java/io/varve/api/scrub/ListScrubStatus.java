// SPDX-License-Identifier: Apache-2.0
package io.varve.api.scrub;

import io.varve.api.Doc;
import org.jspecify.annotations.Nullable;

@Doc("Lists what pools have recorded about their checksums. Reads no guest data.")
public record ListScrubStatus(
    @Doc("Default: all pools on virtual storage.") @Nullable String pool) {}
