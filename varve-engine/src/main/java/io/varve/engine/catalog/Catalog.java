// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.catalog;

/// Stores the list of pools, and the metadata and journal of images on external storage. A virtual
/// pool has its own metadata log.
///
/// **Guarantees.** A transaction is atomic, isolated from others (also of other processes), and
/// durable when [#inTransaction] returns. Updates use optimistic locking: if a row's version has
/// changed since it was read, the update throws [CatalogConflictException].
///
/// **Limits.** The catalog never accesses image files and may be outdated. The caller reconciles it
/// with the files.
///
/// **Threads.** Thread-safe. Transactions must not be nested.
public interface Catalog extends AutoCloseable {
  /// Runs `work` in one transaction that may write; rolls back if it throws.
  ///
  /// @throws CatalogException if the catalog cannot be read or written
  <T> T inTransaction(Work<T> work);

  @Override
  void close();

  /// The body of a transaction. It may be retried, so it must have no side effects outside the
  /// catalog.
  @FunctionalInterface
  interface Work<T> {
    T run(CatalogTx tx);
  }
}
