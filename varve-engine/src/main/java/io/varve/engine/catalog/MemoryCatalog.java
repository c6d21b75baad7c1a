// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.catalog;

import io.varve.engine.internal.metadata.Tables;

/// A catalog that lives as long as the program: for tests, and for tools that keep nothing.
/// Transactions run one after another.
public final class MemoryCatalog implements Catalog {
  private final Tables tables = new Tables();

  @Override
  public synchronized <T> T inTransaction(Work<T> work) {
    boolean done = false;
    try {
      T result = work.run(tables);
      done = true;
      return result;
    } finally {
      if (done) {
        tables.keep();
      } else {
        tables.undo();
      }
    }
  }

  @Override
  public void close() {}
}
