// SPDX-License-Identifier: Apache-2.0

/// The order and the dates of snapshots and backups, which a wrong clock may have dated.
package io.varve.engine.history;
