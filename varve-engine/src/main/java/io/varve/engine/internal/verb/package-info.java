// SPDX-License-Identifier: Apache-2.0

/// The journaled operations on disks and snapshots, a class each.
package io.varve.engine.internal.verb;
