// SPDX-License-Identifier: Apache-2.0
package io.varve.api.data;

import io.varve.api.Download;

/// The result of [DataOperations#STREAM_CHANGES] in the process that runs it.
public interface ChangeStream extends Download {
  /// What was written. Call it after [#writeTo].
  ChangeTotals totals();
}
