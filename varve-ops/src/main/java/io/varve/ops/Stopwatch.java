// SPDX-License-Identifier: Apache-2.0
package io.varve.ops;

/// Measures the `durationMicros` of a result.
public record Stopwatch(long startNanos) {
  public static Stopwatch start() {
    return new Stopwatch(System.nanoTime());
  }

  public long micros() {
    return (System.nanoTime() - startNanos) / 1000;
  }
}
