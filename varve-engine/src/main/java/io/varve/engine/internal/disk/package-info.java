// SPDX-License-Identifier: Apache-2.0

/// Operations on single disks: snapshots, clones, merges, diffs, space and checksums. A VM appears
/// here only as the writer of a disk. It depends on `store` and `access`.
package io.varve.engine.internal.disk;
