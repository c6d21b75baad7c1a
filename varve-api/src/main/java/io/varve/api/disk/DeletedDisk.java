// SPDX-License-Identifier: Apache-2.0
package io.varve.api.disk;

import io.varve.api.Doc;
import java.time.Instant;

@Doc("A deleted disk that can be recovered.")
public record DeletedDisk(
    @Doc("Its address, POOL/NAME.") String disk,
    @Doc("When its grace period ends.") Instant until,
    @Doc("Number of snapshots that are recovered with it.") int snapshots,
    @Doc("Space that its files take.") long allocatedBytes) {}
