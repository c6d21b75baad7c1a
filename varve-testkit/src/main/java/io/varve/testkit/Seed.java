// SPDX-License-Identifier: Apache-2.0
package io.varve.testkit;

import java.util.SplittableRandom;
import java.util.random.RandomGenerator;

/// What one run of a random test began with.
///
/// @param value prints as `-Dvarve.seed=value`, which runs the same again
public record Seed(long value) {
  /// The seed of `-Dvarve.seed`. The default is derived from the test's name, so that everyone runs
  /// the same cases; a long run draws a new one.
  public static Seed forTest(String name) {
    if (Seeds.number(Seeds.SEED) > 0) {
      return new Seed(Seeds.number(Seeds.SEED));
    }
    return new Seed(
        Seeds.number(Seeds.ITERATIONS) > 0
            ? new SplittableRandom().nextLong(1, 1L << 40)
            : 1 + Integer.toUnsignedLong(name.hashCode()));
  }

  /// A new generator, the same each time.
  public RandomGenerator random() {
    return new SplittableRandom(value);
  }

  /// A generator for one part of a test, independent of the others.
  public RandomGenerator random(int part) {
    // A multiple of the generator's increment would give consecutive seeds one shifted sequence.
    return new SplittableRandom(random().nextLong() + part);
  }

  @Override
  public String toString() {
    return "-Dvarve.seed=" + value;
  }
}
