// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.files;

import java.io.Closeable;
import java.io.IOException;
import java.util.ArrayDeque;
import java.util.Deque;

/// Closes resources in reverse order, including those after one that fails. Not thread-safe.
final class Resources implements Closeable {
  private final Deque<Closeable> open = new ArrayDeque<>();

  void add(Closeable resource) {
    open.add(resource);
  }

  @Override
  public void close() throws IOException {
    if (!open.isEmpty()) {
      try (Closeable _ = open.removeFirst()) {
        close();
      }
    }
  }
}
