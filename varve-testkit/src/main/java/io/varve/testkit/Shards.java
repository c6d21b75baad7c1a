// SPDX-License-Identifier: Apache-2.0
package io.varve.testkit;

import java.lang.annotation.ElementType;
import java.lang.annotation.Retention;
import java.lang.annotation.RetentionPolicy;
import java.lang.annotation.Target;
import org.junit.jupiter.api.extension.ExtendWith;

/// Makes `./varve test` run a long class as several tasks, each with a share of its tests and
/// cases. Each task runs the class's set-up, and no test may depend on another.
@Target(ElementType.TYPE)
@Retention(RetentionPolicy.RUNTIME)
@ExtendWith(Sharding.class)
public @interface Shards {
  /// The number of tasks.
  int value();
}
