// SPDX-License-Identifier: Apache-2.0
package io.varve.api.data;

import io.varve.api.Doc;

@Doc("How a range is stored.")
public enum StorageKind {
  /// As plain data.
  DATA,
  /// As a flag that makes it read as zeros.
  ZERO,
  /// As such a flag, with space reserved.
  ZERO_ALLOCATED,
  /// As compressed clusters.
  COMPRESSED,
  /// In no layer; it reads as zeros.
  NONE
}
