// SPDX-License-Identifier: Apache-2.0
package io.varve.testkit;

import java.lang.annotation.ElementType;
import java.lang.annotation.Retention;
import java.lang.annotation.RetentionPolicy;
import java.lang.annotation.Target;
import org.junit.jupiter.api.extension.ConditionEvaluationResult;
import org.junit.jupiter.api.extension.ExecutionCondition;
import org.junit.jupiter.api.extension.ExtendWith;
import org.junit.jupiter.api.extension.ExtensionContext;

/// A slow class that CI runs for one commit in five. Without `-Dvarve.slice`, it always runs.
@Target(ElementType.TYPE)
@Retention(RetentionPolicy.RUNTIME)
@ExtendWith(Rotated.Condition.class)
public @interface Rotated {
  int GROUPS = 5;

  /// The slices that run it have this remainder modulo [#GROUPS].
  int value();

  /// Disables the classes of the other slices.
  final class Condition implements ExecutionCondition {
    @Override
    public ConditionEvaluationResult evaluateExecutionCondition(ExtensionContext context) {
      Integer selected = Integer.getInteger("varve.slice");
      Rotated rotated = context.getRequiredTestClass().getAnnotation(Rotated.class);
      return selected == null || rotated == null || rotated.value() == selected % GROUPS
          ? ConditionEvaluationResult.enabled("its slice is selected")
          : ConditionEvaluationResult.disabled("runs in every fifth slice from " + rotated.value());
    }
  }
}
