// SPDX-License-Identifier: Apache-2.0
package io.varve.testkit.runner;

import java.time.Duration;

/// The result of a task. A command has no tests, so only `failed` can be positive.
///
/// @param skipped tests and classes that are disabled, or whose assumptions do not hold
/// @param cpu includes the child processes that the task has waited for
/// @param failures the text to show for them
record Outcome(
    Task task,
    int passed,
    int failed,
    int skipped,
    Duration elapsed,
    Duration cpu,
    String failures) {}
