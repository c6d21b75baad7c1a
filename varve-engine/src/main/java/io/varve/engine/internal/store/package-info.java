// SPDX-License-Identifier: Apache-2.0

/// What a pool stores: its files, locks, metadata and journal, and the tree of its layers. This
/// part does not know who uses a disk, and depends on no other part.
package io.varve.engine.internal.store;
