// SPDX-License-Identifier: Apache-2.0
package io.varve.api.data;

import io.varve.api.Doc;
import java.util.List;

@Doc("The measured cost of copy-on-write and redirect-on-write.")
public record IoProbe(
    @Doc("The pool that was measured.") String pool,
    @Doc("Guest writes per measurement.") int writes,
    @Doc("Bytes per write.") long writeSize,
    @Doc("Cluster size of the scratch images.") long clusterSize,
    @Doc("Whether they had subclusters.") boolean extendedL2,
    @Doc("The measurements.") List<ProbeRow> rows) {}
