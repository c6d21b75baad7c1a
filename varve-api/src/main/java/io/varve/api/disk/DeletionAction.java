// SPDX-License-Identifier: Apache-2.0
package io.varve.api.disk;

import io.varve.api.Doc;

@Doc("What a delete does with a layer.")
public enum DeletionAction {
  /// Nothing reads it, so its file is deleted.
  REMOVE,
  /// One layer reads it, so the two are merged.
  MERGE,
  /// Its file is kept, because several layers read it or its merge is postponed.
  KEEP
}
