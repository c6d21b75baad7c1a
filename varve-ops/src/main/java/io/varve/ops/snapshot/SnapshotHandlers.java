// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.snapshot;

import io.varve.api.snapshot.SnapshotOperations;
import io.varve.ops.Handlers;

/// Registers the handlers of [SnapshotOperations], except the revert, which may be a VM's.
public final class SnapshotHandlers {
  private SnapshotHandlers() {}

  public static void register(Handlers handlers) {
    handlers.add(SnapshotOperations.CREATE, SnapshotChanges::create);
    handlers.add(SnapshotOperations.RENAME, SnapshotChanges::rename);
    handlers.add(SnapshotOperations.REMARK, SnapshotChanges::remark);
    handlers.add(SnapshotOperations.HOLD, SnapshotChanges::hold);
    handlers.add(SnapshotOperations.RELEASE, SnapshotChanges::release);
    handlers.add(SnapshotOperations.SHOW, SnapshotQueries::show);
    handlers.add(SnapshotOperations.LIST_DELETED, SnapshotQueries::listDeleted);
    handlers.add(SnapshotOperations.LIST_DELETED_OF_DISK, SnapshotQueries::listDeleted);
    handlers.add(SnapshotOperations.LIST, SnapshotTrees::ofDisk);
    handlers.add(SnapshotOperations.LIST_TREES, SnapshotTrees::ofDisks);
    handlers.add(SnapshotOperations.FIND, SnapshotSearch::find);
    handlers.add(SnapshotOperations.FIND_IN_POOL, SnapshotSearch::find);
    handlers.add(SnapshotOperations.SELECT, SnapshotSearch::select);
    handlers.add(SnapshotOperations.DELETE, SnapshotDeletes::delete);
    handlers.add(SnapshotOperations.PREVIEW_DELETE, SnapshotDeletes::preview);
    handlers.add(SnapshotOperations.DELETE_SELECTION, SnapshotDeletes::deleteSelection);
    handlers.add(SnapshotOperations.PREVIEW_SELECTION, SnapshotDeletes::previewSelection);
    handlers.add(SnapshotOperations.UNDELETE, SnapshotDeletes::undelete);
  }
}
