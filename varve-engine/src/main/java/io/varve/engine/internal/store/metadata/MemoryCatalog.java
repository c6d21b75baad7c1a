// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.store.metadata;

import io.varve.engine.catalog.Catalog;

/// An in-memory catalog for tests and stateless tools. Transactions are serialized.
public final class MemoryCatalog implements Catalog {
  private Tables tables = new Tables();

  @Override
  public synchronized <T> T inTransaction(Work<T> work) {
    Tables next = tables.fork();
    T result = work.run(next);
    tables = next;
    return result;
  }

  @Override
  public void close() {}
}
