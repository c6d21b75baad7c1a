// SPDX-License-Identifier: Apache-2.0
package io.varve.api;

/// Runs operations, in this process or on a server.
public interface Client extends AutoCloseable {
  /// Runs one operation and waits for its result.
  ///
  /// @throws ApiException if it is refused or fails
  <Q extends Record, R> Response<R> call(Operation<Q, R> operation, Q request, Observer observer);

  @Override
  default void close() {}
}
