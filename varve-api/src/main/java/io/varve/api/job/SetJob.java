// SPDX-License-Identifier: Apache-2.0
package io.varve.api.job;

import io.varve.api.Doc;
import org.jspecify.annotations.Nullable;

@Doc("Changes the limits of a job.")
public record SetJob(
    @Doc("Its id, or a unique prefix of at least four characters.") String job,
    @Doc("Bytes per second, such as `50M`; `0` for no limit.") @Nullable String rate,
    @Doc("Local hours in which it may run, as `HH:MM-HH:MM`, or `always`.")
        @Nullable String window) {}
