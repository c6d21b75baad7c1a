// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.vm.core;

import io.varve.engine.internal.store.tree.ResolvedDisk;
import java.util.List;

/// The disks that a revert does not revert, and that belong to the state that it keeps.
///
/// A named state has every disk that a snapshot of the VM would have. An undo snapshot has only
/// those that the revert detaches, because an undo must not reset a disk that stayed in use.
///
/// @param omissions a sentence for each such disk that cannot be part of that snapshot
record KeptDisks(List<ResolvedDisk> disks, List<String> omissions) {
  static final KeptDisks NONE = new KeptDisks(List.of(), List.of());
}
