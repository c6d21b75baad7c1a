// SPDX-License-Identifier: Apache-2.0
package io.varve.api.cluster;

import io.varve.api.Doc;
import org.jspecify.annotations.Nullable;

public record RebuildCluster(
    @Doc("By default the address with which this host joined.") @Nullable String address,
    @Nullable Integer port,
    @Doc("Also if the cluster has a quorum, to replace its CA.") boolean force) {}
