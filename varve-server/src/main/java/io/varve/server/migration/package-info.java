// SPDX-License-Identifier: Apache-2.0

/// Live migration between the servers of a cluster. `docs/internals/cluster.md` has the protocol.
package io.varve.server.migration;
