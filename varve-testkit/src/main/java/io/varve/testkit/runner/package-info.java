// SPDX-License-Identifier: Apache-2.0

/// Runs the checks and the test classes of all modules from one queue, for `./varve test`. JUnit
/// discovers and runs the tests; this package decides the order and reports the times.
@NullMarked
package io.varve.testkit.runner;

import org.jspecify.annotations.NullMarked;
