// SPDX-License-Identifier: Apache-2.0
package io.varve.api.data;

import io.varve.api.Doc;

@Doc("When a probe makes its writes.")
public enum ProbePhase {
  /// To new blocks, without a snapshot.
  NEW_DATA,
  /// To the same blocks again, without a snapshot.
  CHANGE_IN_PLACE,
  /// To blocks that a snapshot holds, for the first time.
  FIRST_CHANGE_AFTER_SNAPSHOT,
  /// To those blocks again.
  SECOND_CHANGE_AFTER_SNAPSHOT,
  /// To new blocks, after a snapshot.
  NEW_DATA_AFTER_SNAPSHOT
}
