// SPDX-License-Identifier: Apache-2.0

/// Shared pools: adding them to the hosts of a cluster, and routing requests to their disks'
/// owners.
package io.varve.ops.sharing;
