// SPDX-License-Identifier: Apache-2.0
package io.varve.api.scrub;

import io.varve.api.Doc;
import java.util.List;

@Doc("The outcome of a scrub.")
public record ScrubReport(
    List<PoolScrub> pools,
    @Doc("Pools on external storage, which have no checksums.") List<String> uncoveredPools,
    @Doc("Nothing is damaged, and nothing was left unchecked.") boolean ok) {}
