// SPDX-License-Identifier: Apache-2.0
package io.varve.api.snapshot;

import io.varve.api.Doc;

@Doc("The order of a list of snapshots.")
public enum SnapshotOrder {
  /// Oldest first.
  AGE,
  /// Most exclusive data first.
  SPACE,
  /// By name.
  NAME
}
