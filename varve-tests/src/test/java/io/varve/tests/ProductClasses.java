// SPDX-License-Identifier: Apache-2.0
package io.varve.tests;

import static com.tngtech.archunit.core.domain.JavaClass.Predicates.resideInAnyPackage;

import com.tngtech.archunit.core.domain.JavaClasses;
import com.tngtech.archunit.core.importer.ClassFileImporter;
import com.tngtech.archunit.core.importer.ImportOption;
import java.lang.ref.SoftReference;

/// The classes of all modules without their tests, imported once for all architecture rules.
public final class ProductClasses {
  /// They take several hundred megabytes, which the other tests in this JVM may need.
  private static SoftReference<JavaClasses> cache = new SoftReference<>(null);

  private ProductClasses() {}

  public static synchronized JavaClasses all() {
    JavaClasses classes = cache.get();
    if (classes == null) {
      classes =
          new ClassFileImporter()
              .withImportOption(ImportOption.Predefined.DO_NOT_INCLUDE_TESTS)
              // The test classes of dev/quick, some of which are in the packages that they test.
              .withImportOption(location -> !location.contains("/varve-tests/test/"))
              .importPackages("io.varve");
      cache = new SoftReference<>(classes);
    }
    return classes;
  }

  static JavaClasses in(String... packages) {
    return all().that(resideInAnyPackage(packages));
  }
}
