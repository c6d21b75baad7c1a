// SPDX-License-Identifier: Apache-2.0
package io.varve.api.run;

import io.varve.api.Doc;
import org.jspecify.annotations.Nullable;

@Doc("Summarizes the runs of the last 30 days for each VM and day.")
public record ListNights(
    @Doc("The time zone of the days, such as `Europe/Paris`; by default the server's.")
        @Nullable String zone) {}
