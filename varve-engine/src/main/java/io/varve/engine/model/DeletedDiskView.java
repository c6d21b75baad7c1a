// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.model;

import java.time.Instant;
import java.util.UUID;

/// A deleted disk that is still recoverable.
///
/// @param disk its former address, `pool/disk`
/// @param until the end of the undelete period; after that it is recoverable only until it is
///   collected
/// @param snapshots the number of snapshots that are recovered with it
/// @param allocatedBytes of its own files
public record DeletedDiskView(
    String disk, Instant until, int snapshots, long allocatedBytes, UUID id) {}
