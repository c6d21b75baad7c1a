// SPDX-License-Identifier: Apache-2.0

/// Handlers for snapshots of single disks.
package io.varve.ops.snapshot;
