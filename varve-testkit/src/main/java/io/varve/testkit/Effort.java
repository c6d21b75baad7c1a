// SPDX-License-Identifier: Apache-2.0
package io.varve.testkit;

import java.util.List;
import java.util.stream.IntStream;
import java.util.stream.Stream;

/// Scales the seeds, rounds and crash points of all tests with `-Dvarve.effort=N`.
///
/// Tests state their counts for [#FULL], which is the default. A campaign (`-Dvarve.iterations`)
/// defaults to [#RELEASE].
public final class Effort {
  public static final String PROPERTY = "varve.effort";

  /// Selects the cases that [#sample] keeps. The default is in `dev/test-variation`.
  public static final String VARIATION = "varve.variation";

  public static final int BASIC = 1;
  public static final int FULL = 3;
  public static final int RELEASE = 9;

  private Effort() {}

  private static int level() {
    String stated = System.getProperty(PROPERTY, "");
    if (stated.isEmpty()) {
      return Seeds.number(Seeds.ITERATIONS) > 0 ? RELEASE : FULL;
    }
    return parse(stated);
  }

  /// Parses a value of [#PROPERTY].
  public static int parse(String text) {
    if (!text.matches("[1-9][0-9]{0,3}")) {
      throw new IllegalArgumentException(
          "%s must be a number from 1 to 9999, not '%s'".formatted(PROPERTY, text));
    }
    return Integer.parseInt(text);
  }

  /// Whether every variation runs, including the [Extended] tests.
  public static boolean isExhaustive() {
    return level() >= RELEASE;
  }

  /// The number that rotates the cases of tests from one run to another.
  public static long variation() {
    return Seeds.number(VARIATION);
  }

  /// Scales a number of rounds. A positive number stays positive.
  public static int scale(int atFullEffort) {
    return scale(atFullEffort, level());
  }

  static int scale(int atFullEffort, int level) {
    return Math.ceilDiv(Math.multiplyExact(atFullEffort, level), FULL);
  }

  /// The distance between the crash points of a loop: 3 in the basic tier, otherwise 1.
  public static int stride() {
    return Math.ceilDiv(FULL, level());
  }

  /// Thins out the variations of a test: every ninth in the basic tier, every third in the full
  /// tier, and all in the release tier. At least one remains.
  public static <T> Stream<T> sample(Stream<T> cases) {
    return sample(cases.toList(), level(), variation());
  }

  static <T> Stream<T> sample(List<T> all, int level, long variation) {
    int step = Math.clamp(all.size(), 1, Math.ceilDiv(RELEASE, level));
    int first = Math.floorMod(variation, step);
    return IntStream.range(0, all.size()).filter(i -> i % step == first).mapToObj(all::get);
  }
}
