// SPDX-License-Identifier: Apache-2.0

/// The journaled operations on storage snapshots.
package io.varve.engine.internal.disk.snapshot.storage;
