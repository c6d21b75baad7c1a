// SPDX-License-Identifier: Apache-2.0
package io.varve.server.cluster;

import io.varve.engine.internal.store.host.LocalHost;
import io.varve.server.etcd.LocalEtcd;
import java.nio.file.Path;

/// What the parts of a running member share.
record NodeContext(
    NodeConfig config,
    LocalHost host,
    Path home,
    ClusterFiles files,
    LocalEtcd etcd,
    ClusterLog log) {}
