// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.disk;

import io.varve.api.disk.DiskOperations;
import io.varve.ops.Handlers;

/// Registers the handlers of [DiskOperations].
public final class DiskHandlers {
  private DiskHandlers() {}

  public static void register(Handlers handlers) {
    handlers.add(DiskOperations.LIST, DiskQueries::list);
    handlers.add(DiskOperations.LIST_OF_POOL, DiskQueries::list);
    handlers.add(DiskOperations.LIST_DELETED, DiskQueries::listDeleted);
    handlers.add(DiskOperations.LIST_DELETED_OF_POOL, DiskQueries::listDeleted);
    handlers.add(DiskOperations.SHOW, DiskQueries::show);
    handlers.add(DiskOperations.SHOW_PATH, DiskQueries::path);
    handlers.add(DiskOperations.SHOW_CHAIN, ChainDepth::show);
    handlers.add(DiskOperations.CREATE, DiskChanges::create);
    handlers.add(DiskOperations.RENAME, DiskChanges::rename);
    handlers.add(DiskOperations.SET, DiskSetting::set);
    handlers.add(DiskOperations.RESIZE, DiskChanges::resize);
    handlers.add(DiskOperations.PREVIEW_RESIZE, DiskChanges::previewResize);
    handlers.add(DiskOperations.DELETE, DiskDeletes::delete);
    handlers.add(DiskOperations.PREVIEW_DELETE, DiskDeletes::preview);
    handlers.add(DiskOperations.PLAN_DELETE, DiskDeletes::plan);
    handlers.add(DiskOperations.DELETE_MANY, DiskDeletes::deleteMany);
    handlers.add(DiskOperations.UNDELETE, DiskDeletes::undelete);
    handlers.add(DiskOperations.IMPORT, DiskImports::importImage);
    handlers.add(DiskOperations.REGISTER, DiskImports::register);
    handlers.add(DiskOperations.UNREGISTER, DiskImports::unregister);
    handlers.add(DiskOperations.EXPORT, DiskExports::export);
    handlers.add(DiskOperations.EXPORT_SNAPSHOT, DiskExports::export);
  }
}
