// SPDX-License-Identifier: Apache-2.0
package io.varve.testkit;

import java.util.List;
import java.util.stream.IntStream;
import java.util.stream.Stream;
import org.junit.jupiter.api.extension.ConditionEvaluationResult;
import org.junit.jupiter.api.extension.ExecutionCondition;
import org.junit.jupiter.api.extension.ExtensionContext;

/// Selects the default suite or, with `-Dvarve.extended` and in long runs, the extended one.
public final class Suite implements ExecutionCondition {
  private static final int SAMPLE_STEP = 3;

  public static boolean isExtended() {
    return System.getProperty("varve.extended") != null
        || !System.getProperty(Seeds.ITERATIONS, "").isBlank();
  }

  /// All cases in the extended suite; otherwise every third one, beginning with the first.
  public static <T> Stream<T> sample(Stream<T> cases) {
    List<T> all = cases.toList();
    return IntStream.range(0, all.size())
        .filter(i -> isExtended() || i % SAMPLE_STEP == 0)
        .mapToObj(all::get);
  }

  @Override
  public ConditionEvaluationResult evaluateExecutionCondition(ExtensionContext context) {
    return isExtended()
        ? ConditionEvaluationResult.enabled("the extended suite is selected")
        : ConditionEvaluationResult.disabled("runs only with -Dvarve.extended");
  }
}
