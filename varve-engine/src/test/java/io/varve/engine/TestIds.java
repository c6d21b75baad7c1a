// SPDX-License-Identifier: Apache-2.0
package io.varve.engine;

import io.varve.testkit.SeededTest;
import java.lang.reflect.Method;
import java.util.Random;
import java.util.UUID;
import java.util.function.Supplier;
import org.junit.jupiter.api.extension.BeforeEachCallback;
import org.junit.jupiter.api.extension.ExtensionContext;

/// Ids that depend on the test and its seed alone, whichever tests ran before it. They decide the
/// order of files and rows. JUnit finds this extension as a service.
public final class TestIds implements BeforeEachCallback {
  private static final Random ENGINES = new Random(0);

  @Override
  public void beforeEach(ExtensionContext context) {
    Method test = context.getRequiredTestMethod();
    String seed =
        test.isAnnotationPresent(SeededTest.class)
            ? context.getDisplayName()
            : System.getProperty("varve.seed", "").strip();
    ENGINES.setSeed((test + seed).hashCode());
  }

  /// The ids of one more engine, which differ from those of the others. Any thread may draw them.
  static Supplier<UUID> next() {
    Random random = new Random(ENGINES.nextLong());
    return () -> new UUID(random.nextLong(), random.nextLong());
  }
}
