// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.model;

/// How a snapshot is stored.
public enum SnapshotKind {
  /// A separate, frozen layer file (redirect on write).
  STORAGE,
  /// Inside the one qcow2 file (copy on write).
  COMPUTE
}
