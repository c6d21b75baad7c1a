// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.metadata;

import java.util.UUID;
import org.jspecify.annotations.Nullable;

/// Ends an attempt at a transaction that is to be made again.
final class RetryTransactionException extends RuntimeException {
  private static final long serialVersionUID = 1L;

  private final boolean withHome;
  private final @Nullable UUID pool;

  private RetryTransactionException(boolean withHome, @Nullable UUID pool) {
    super("a transaction begins anew", null, false, false);
    this.withHome = withHome;
    this.pool = pool;
  }

  /// It needs rows of the home's catalog.
  static RetryTransactionException withHome() {
    return new RetryTransactionException(true, null);
  }

  /// It needs the books of a pool from its beginning.
  static RetryTransactionException alone(UUID pool) {
    return new RetryTransactionException(false, pool);
  }

  boolean needsHome() {
    return withHome;
  }

  @Nullable UUID pool() {
    return pool;
  }
}
