// SPDX-License-Identifier: Apache-2.0
package io.varve.image.threads;

/// Limits the rate of an operation. It is called before each write, and may block.
///
/// Thread-safe.
@FunctionalInterface
public interface Throttle {
  Throttle NONE = _ -> {};

  /// Returns when `bytes` more may be written.
  void take(long bytes);
}
