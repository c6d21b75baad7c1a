// SPDX-License-Identifier: Apache-2.0
package io.varve.api.files;

import io.varve.api.Doc;

@Doc("Whether the files include the changes in the guest's journal.")
public enum JournalState {
  /// The journal has no pending changes.
  CLEAN,
  /// Pending changes, if any, were replayed on a scratch overlay.
  REPLAYED,
  /// Pending changes are missing, so files may be stale or absent.
  NOT_REPLAYED
}
