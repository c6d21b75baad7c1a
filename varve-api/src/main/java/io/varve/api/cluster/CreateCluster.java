// SPDX-License-Identifier: Apache-2.0
package io.varve.api.cluster;

import io.varve.api.Doc;
import io.varve.api.HostPath;
import java.util.List;
import org.jspecify.annotations.Nullable;

public record CreateCluster(
    @Doc("An IP address of this host that the other members can reach.") String address,
    @Doc("The first of four consecutive ports; 7440 by default.") @Nullable Integer port,
    @Doc("HTTPS URLs of an existing etcd. Without them Varve runs etcd.") List<String> etcd,
    @HostPath @Nullable String etcdCa,
    @HostPath @Nullable String etcdCert,
    @HostPath @Nullable String etcdKey) {}
