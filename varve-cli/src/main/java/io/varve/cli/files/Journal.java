// SPDX-License-Identifier: Apache-2.0
package io.varve.cli.files;

/// Whether the files that are read include the changes in the guest's journal.
public enum Journal {
  /// The journal has no pending changes.
  CLEAN,
  /// Pending changes, if any, were replayed on the scratch overlay.
  REPLAYED,
  /// Pending changes are missing, so files may be stale or absent.
  NOT_REPLAYED
}
