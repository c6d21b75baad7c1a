// SPDX-License-Identifier: Apache-2.0

/// Row types that features define for themselves and store in a pool's metadata log. Start at
/// [io.varve.engine.internal.store.row.RowType].
package io.varve.engine.internal.store.row;
