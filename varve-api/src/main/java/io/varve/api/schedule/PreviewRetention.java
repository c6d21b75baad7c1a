// SPDX-License-Identifier: Apache-2.0
package io.varve.api.schedule;

import io.varve.api.Doc;
import org.jspecify.annotations.Nullable;

@Doc("Asks which snapshots a retention rule keeps.")
public record PreviewRetention(
    @Doc("The retention, such as `24h,7d,4w`.") String keep,
    @Doc("The interval; by default the shortest unit in `keep`.") @Nullable String every) {}
