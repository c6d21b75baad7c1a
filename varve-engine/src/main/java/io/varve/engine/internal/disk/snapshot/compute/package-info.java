// SPDX-License-Identifier: Apache-2.0

/// The journaled operations on compute snapshots.
package io.varve.engine.internal.disk.snapshot.compute;
