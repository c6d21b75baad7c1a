// SPDX-License-Identifier: Apache-2.0
package io.varve.testkit.runner;

import java.time.Duration;
import java.util.List;

/// The result of a task. A command has no tests, so only `failed` can be positive.
///
/// @param skipped tests and classes that are disabled, or whose assumptions do not hold
/// @param cpu includes the child processes that the task has waited for
/// @param failures the complete text of the failures
/// @param method a method that repeats the first failure by itself, or empty
/// @param explanation the cause of the first failure, with its evidence
record Outcome(
    Task task,
    int passed,
    int failed,
    int skipped,
    Duration elapsed,
    Duration cpu,
    String failures,
    String method,
    List<String> explanation) {}
