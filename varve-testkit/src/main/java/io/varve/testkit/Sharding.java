// SPDX-License-Identifier: Apache-2.0
package io.varve.testkit;

import java.lang.reflect.Method;
import java.util.Optional;
import org.jspecify.annotations.Nullable;
import org.junit.jupiter.api.TestFactory;
import org.junit.jupiter.api.TestTemplate;
import org.junit.jupiter.api.extension.ConditionEvaluationResult;
import org.junit.jupiter.api.extension.DynamicTestInvocationContext;
import org.junit.jupiter.api.extension.ExecutionCondition;
import org.junit.jupiter.api.extension.ExtensionContext;
import org.junit.jupiter.api.extension.InvocationInterceptor;
import org.junit.platform.commons.annotation.Testable;
import org.junit.platform.commons.support.AnnotationSupport;
import org.junit.platform.commons.support.HierarchyTraversalMode;
import org.junit.platform.engine.UniqueId;
import org.opentest4j.TestAbortedException;

/// Skips the tests of the other [Shards].
///
/// The shard of a test depends only on the name of its method and the number of its case, so each
/// test is in exactly one shard, whatever the order of execution.
public final class Sharding implements ExecutionCondition, InvocationInterceptor {
  /// The configuration parameter with the shard to run, from 1. Without it, all tests run.
  public static final String SHARD = "varve.shard";

  /// The reason of such a skip.
  public static final String OTHER_SHARD = "belongs to another shard";

  @Override
  public ConditionEvaluationResult evaluateExecutionCondition(ExtensionContext context) {
    return isTest(context) && !isSelected(context)
        ? ConditionEvaluationResult.disabled(OTHER_SHARD)
        : ConditionEvaluationResult.enabled(null);
  }

  @Override
  public void interceptDynamicTest(
      Invocation<@Nullable Void> invocation,
      DynamicTestInvocationContext test,
      ExtensionContext context)
      throws Throwable {
    if (!isSelected(context)) {
      throw new TestAbortedException(OTHER_SHARD);
    }
    invocation.proceed();
  }

  /// False for a class, and for a method that only produces cases.
  private static boolean isTest(ExtensionContext context) {
    Optional<Method> method = context.getTestMethod();
    return method.isPresent()
        && !AnnotationSupport.isAnnotated(method, TestFactory.class)
        && (caseNumber(context) > 0 || !AnnotationSupport.isAnnotated(method, TestTemplate.class));
  }

  private static boolean isSelected(ExtensionContext context) {
    Optional<Integer> shard = context.getConfigurationParameter(SHARD).map(Integer::valueOf);
    if (shard.isEmpty()) {
      return true;
    }
    ExtensionContext owner = context;
    while (owner.getTestMethod().isEmpty()) {
      owner = owner.getParent().orElseThrow();
    }
    Class<?> type = owner.getRequiredTestClass();
    String name = owner.getRequiredTestMethod().getName();
    long earlierMethods =
        AnnotationSupport.findAnnotatedMethods(
                type, Testable.class, HierarchyTraversalMode.TOP_DOWN)
            .stream()
            .filter(method -> method.getName().compareTo(name) < 0)
            .count();
    int shards = type.getAnnotation(Shards.class).value();
    return (earlierMethods + caseNumber(context)) % shards + 1 == shard.get();
  }

  /// The number of a parameterized, seeded or dynamic case, from 1; otherwise 0.
  private static int caseNumber(ExtensionContext context) {
    String last = UniqueId.parse(context.getUniqueId()).getLastSegment().getValue();
    return last.startsWith("#") ? Integer.parseInt(last.substring(1)) : 0;
  }
}
