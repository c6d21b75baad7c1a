// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.cluster;

import java.util.UUID;
import org.jspecify.annotations.Nullable;

/// A host or witness of a cluster.
///
/// @param id the ID in the rows of pools
/// @param address the IP address that other members connect to
/// @param port of its server's cluster listener
/// @param witness only votes: it has no pools and cannot send requests
/// @param version of Varve, when its server last started
/// @param alive its server holds a lease. False for all members if there is no quorum.
/// @param bootId of the running system; null unless it is alive
public record Member(
    UUID id,
    String name,
    String address,
    int port,
    boolean witness,
    String version,
    boolean alive,
    @Nullable UUID bootId,
    boolean maintenance) {}
