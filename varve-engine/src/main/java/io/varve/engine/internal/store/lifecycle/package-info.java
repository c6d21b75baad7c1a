// SPDX-License-Identifier: Apache-2.0

/// The rows that decide how long snapshots live: remarks, schedules and replication state. The
/// `schedule` and `copies` packages act on them.
///
/// A pool may come from anywhere, so these rows are untrusted. Nothing in them is executed or
/// connected to, and their text is made printable when it is read.
package io.varve.engine.internal.store.lifecycle;
