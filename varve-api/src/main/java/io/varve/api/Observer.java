// SPDX-License-Identifier: Apache-2.0
package io.varve.api;

import java.io.InputStream;
import org.jspecify.annotations.Nullable;

/// Receives the progress and warnings of one request while it runs, from any thread.
public interface Observer {
  Observer NONE = (_, _, _) -> {};

  /// Reports progress. A new phase starts from zero.
  ///
  /// @param totalBytes 0 if unknown
  /// @throws java.util.concurrent.CancellationException to cancel the request
  void progress(String phase, long doneBytes, long totalBytes);

  /// Called once for each of the response's warnings, also if the request fails afterwards.
  default void warning(String message) {}

  /// Receives a part of the result early, such as one event of an upkeep. Only a request that runs
  /// in this process does that.
  default void event(Record event) {}

  /// The caller's standard input. Only an operation that runs in the caller's process can read it.
  default @Nullable InputStream input() {
    return null;
  }
}
