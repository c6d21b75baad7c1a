// SPDX-License-Identifier: Apache-2.0
package io.varve.api.cluster;

import io.varve.api.Doc;
import io.varve.api.Problem;
import io.varve.api.sharing.OwnedDisk;
import java.util.List;
import java.util.UUID;
import org.jspecify.annotations.Nullable;

@Doc("The cluster as this host sees it.")
public record ClusterStatus(
    @Doc("Null if this host is in no cluster.") @Nullable UUID id,
    @Doc("True if this host is part of a live majority.") boolean quorum,
    @Doc("Why a member has no quorum.") @Nullable Problem problem,
    @Doc("Without a quorum, the last known members.") List<ClusterMember> members,
    @Doc("The disks that are in use; null unless requested.") @Nullable List<OwnedDisk> owners) {}
