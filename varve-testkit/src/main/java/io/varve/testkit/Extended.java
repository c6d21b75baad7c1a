// SPDX-License-Identifier: Apache-2.0
package io.varve.testkit;

import java.lang.annotation.ElementType;
import java.lang.annotation.Retention;
import java.lang.annotation.RetentionPolicy;
import java.lang.annotation.Target;
import org.junit.jupiter.api.condition.EnabledIf;

/// A slow variation of another test, which runs only with the [effort][Effort] of the release tier.
/// Do not use it for the only test of a behaviour.
@Target(ElementType.METHOD)
@Retention(RetentionPolicy.RUNTIME)
@EnabledIf(
    value = "io.varve.testkit.Effort#isExhaustive",
    disabledReason = "runs with -Dvarve.effort=" + Effort.RELEASE)
public @interface Extended {}
