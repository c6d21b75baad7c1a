// SPDX-License-Identifier: Apache-2.0
package io.varve.backup.store;

/// Limits the rate of uploads. Thread-safe.
public interface Throttle {
  Throttle NONE = _ -> {};

  /// Waits until that many more bytes may be sent.
  void acquire(long bytes);
}
