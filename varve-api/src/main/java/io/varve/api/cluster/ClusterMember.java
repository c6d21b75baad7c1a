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
    @Doc("It is the host that answers.") boolean self,
    @Doc("Why its etcd is not healthy, or its alarms; null if it is, or does not vote.")
        @Nullable String etcdProblem,
    @Doc("Why it cannot use a shared pool, as after an eviction; null if it can, or is down.")
        @Nullable String storageProblem) {}
