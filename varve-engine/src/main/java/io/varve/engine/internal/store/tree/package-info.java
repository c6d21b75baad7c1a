// SPDX-License-Identifier: Apache-2.0

/// Address resolution, the layer tree of a family, and the planning of merges and removals.
package io.varve.engine.internal.store.tree;
