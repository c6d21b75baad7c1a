// SPDX-License-Identifier: Apache-2.0

/// Membership of a cluster, and the connections between its hosts. See `docs/internals/cluster.md`.
package io.varve.server.cluster;
