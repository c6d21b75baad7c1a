// SPDX-License-Identifier: Apache-2.0
package io.varve.api.operation;

/// The data of a `progress` event.
///
/// @param totalBytes 0 if unknown
public record OperationProgress(String phase, long doneBytes, long totalBytes) {
  public static final OperationProgress NONE = new OperationProgress("", 0, 0);
}
