// SPDX-License-Identifier: Apache-2.0

/// Accounts for exclusive and shared space, and builds the views of disks, snapshots and trees.
package io.varve.engine.internal.disk.space;
