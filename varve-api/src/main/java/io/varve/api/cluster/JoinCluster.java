// SPDX-License-Identifier: Apache-2.0
package io.varve.api.cluster;

import io.varve.api.Doc;
import io.varve.api.Secret;
import org.jspecify.annotations.Nullable;

public record JoinCluster(
    @Secret String token,
    @Doc("An IP address of this host that the other members can reach.") String address,
    @Doc("The first of four consecutive ports; 7440 by default.") @Nullable Integer port,
    boolean witness) {}
