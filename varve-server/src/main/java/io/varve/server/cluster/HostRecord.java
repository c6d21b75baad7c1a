// SPDX-License-Identifier: Apache-2.0
package io.varve.server.cluster;

import java.util.UUID;

/// The value of a member's key `hosts/ID`.
///
/// @param serial of the only certificate that the member may use
record HostRecord(
    UUID id, String name, NodeAddress address, boolean witness, String version, String serial) {}
