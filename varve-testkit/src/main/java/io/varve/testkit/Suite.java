// SPDX-License-Identifier: Apache-2.0
package io.varve.testkit;

import java.util.List;
import java.util.stream.IntStream;
import java.util.stream.Stream;
import org.junit.jupiter.api.extension.ConditionEvaluationResult;
import org.junit.jupiter.api.extension.ExecutionCondition;
import org.junit.jupiter.api.extension.ExtensionContext;

/// Selects the default suite or, with `-Dvarve.extended` and in long runs, the extended one. With
/// `-Dvarve.slice`, the default suite includes one part of the extended one.
public final class Suite implements ExecutionCondition {
  /// The number of parts. `.ci/run` combines each with every group of [Rotated].
  static final int PARTS = 12;

  private static final int SAMPLE_STEP = 3;

  public static boolean isExtended() {
    return System.getProperty("varve.extended") != null
        || !System.getProperty(Seeds.ITERATIONS, "").isBlank();
  }

  /// The selected part of the extended suite, or -1.
  private static int part() {
    Integer slice = Integer.getInteger("varve.slice");
    return slice == null ? -1 : slice / Rotated.GROUPS % PARTS;
  }

  /// All cases in the extended suite; otherwise every third one. The part selects the first.
  public static <T> Stream<T> sample(Stream<T> cases) {
    return isExtended() ? cases : sample(cases.toList(), Math.max(0, part()));
  }

  static <T> Stream<T> sample(List<T> all, int part) {
    int first = part % Math.clamp(all.size(), 1, SAMPLE_STEP);
    return IntStream.range(0, all.size()).filter(i -> i % SAMPLE_STEP == first).mapToObj(all::get);
  }

  /// A whole class is in one part, because its tests may build on each other.
  @Override
  public ConditionEvaluationResult evaluateExecutionCondition(ExtensionContext context) {
    int part = Math.floorMod(context.getRequiredTestClass().getSimpleName().hashCode(), PARTS);
    return isExtended() || part == part()
        ? ConditionEvaluationResult.enabled("its part of the extended suite is selected")
        : ConditionEvaluationResult.disabled("runs with -Dvarve.extended, or in part " + part);
  }
}
