// SPDX-License-Identifier: Apache-2.0
package io.varve.api.data;

import io.varve.api.Doc;

@Doc("What a changed range contains.")
public enum ChangeKind {
  /// Data.
  DATA,
  /// Zeros.
  ZERO
}
