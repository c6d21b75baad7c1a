// SPDX-License-Identifier: Apache-2.0
package io.varve.api.system;

import io.varve.api.Doc;
import java.util.List;

@Doc("Whether Varve can reach its pools.")
public record Health(
    @Doc("The summary.") HealthStatus status,
    @Doc("Each pool that the caller may see.") List<PoolHealth> pools,
    @Doc("What 'varve status' reports. It does not change `status`.")
        List<AttentionItem> findings) {}
