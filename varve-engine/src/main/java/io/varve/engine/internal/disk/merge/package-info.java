// SPDX-License-Identifier: Apache-2.0

/// Deletes, retires and merges layers, flattens and promotes clones, and compacts pools.
package io.varve.engine.internal.disk.merge;
