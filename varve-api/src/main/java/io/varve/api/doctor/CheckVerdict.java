// SPDX-License-Identifier: Apache-2.0
package io.varve.api.doctor;

import io.varve.api.Doc;

@Doc("The result of a check, worst first.")
public enum CheckVerdict {
  /// A file could not be checked.
  FAILED,
  /// Data may be lost.
  CORRUPT,
  /// Clusters are leaked, which only wastes space.
  LEAKS,
  /// No problems.
  CLEAN
}
