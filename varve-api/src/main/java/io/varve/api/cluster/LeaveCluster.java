// SPDX-License-Identifier: Apache-2.0
package io.varve.api.cluster;

import io.varve.api.Doc;

public record LeaveCluster(
    @Doc("Only deletes this host's credentials, without telling the cluster.") boolean force) {}
