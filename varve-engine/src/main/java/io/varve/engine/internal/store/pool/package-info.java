// SPDX-License-Identifier: Apache-2.0

/// The files, locks and fencing of a pool, and the context that all parts of the engine share.
package io.varve.engine.internal.store.pool;
