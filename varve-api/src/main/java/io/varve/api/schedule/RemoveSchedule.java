// SPDX-License-Identifier: Apache-2.0
package io.varve.api.schedule;

import io.varve.api.Doc;

@Doc("Removes a schedule and keeps its snapshots.")
public record RemoveSchedule(
    @Doc("A pool, disk or VM; prefix an ambiguous name with `pool:`, `disk:` or `vm:`.")
        String what) {}
