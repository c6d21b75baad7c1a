// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.store.metadata;

/// Ends an attempt at a transaction, because it needs something that must not be awaited while it
/// holds locks. The transaction releases them, prepares, and starts over.
final class RetryTransactionException extends RuntimeException {
  private static final long serialVersionUID = 1L;

  private final transient Runnable preparation;

  RetryTransactionException(Runnable preparation) {
    super("the transaction starts over", null, false, false);
    this.preparation = preparation;
  }

  void prepare() {
    preparation.run();
  }
}
