// SPDX-License-Identifier: Apache-2.0
package io.varve.api.pool;

import io.varve.api.Doc;
import java.util.List;

@Doc("What a rescan found.")
public record Rescan(
    @Doc("The pool.") String pool,
    @Doc("Number of disks.") int disks,
    @Doc("Number of snapshots.") int snapshots,
    @Doc("Number of layers that belong to a disk.") int layers,
    @Doc("Files that did not fit.") List<RescanFinding> findings) {}
