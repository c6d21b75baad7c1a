// SPDX-License-Identifier: Apache-2.0

/// Snapshots of a disk: selection, deletion and holds.
package io.varve.engine.internal.disk.snapshot;
