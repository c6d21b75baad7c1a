// SPDX-License-Identifier: Apache-2.0
package io.varve.api.cluster;

import io.varve.api.Doc;
import java.util.UUID;
import org.jspecify.annotations.Nullable;

@Doc("A host or a witness.")
public record ClusterMember(
    UUID id,
    String name,
    String address,
    int port,
    MemberRole role,
    @Doc("Of Varve, when the member's server last started.") String version,
    @Doc("Its server holds a lease. False for all members without a quorum.") boolean alive,
    @Doc("Null unless it is alive.") @Nullable UUID bootId,
    boolean maintenance,
    @Doc("It votes in the etcd that Varve runs.") boolean voter,
    @Doc("It is the host that answers.") boolean self) {}
