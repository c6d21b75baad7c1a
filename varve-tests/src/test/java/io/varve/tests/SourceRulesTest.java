// SPDX-License-Identifier: Apache-2.0
package io.varve.tests;

import static org.assertj.core.api.Assertions.assertThat;

import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.function.Predicate;
import java.util.regex.Pattern;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;

/// Rules for the text of every Java file.
@Tag("structure")
class SourceRulesTest {
  @Test
  void findsTheSources() {
    assertThat(Checkout.javaFiles())
        .anyMatch(file -> file.endsWith("io/varve/tests/SourceRulesTest.java"))
        .anyMatch(file -> file.endsWith("varve-image/src/main/java/module-info.java"));
  }

  @Test
  void everyFileBeginsWithItsLicence() {
    assertThat(
            filesWhere(lines ->
                lines.isEmpty()
                    || !lines.getFirst().equals("// SPDX-License-Identifier: Apache-2.0")))
        .as("Java files whose first line is not the SPDX header")
        .isEmpty();
  }

  /// `./varve test` finds a test class by the name of its file.
  @Test
  void noFileHasASecondTopLevelClassWithTests() {
    assertThat(
            filesWhere(lines ->
                lines.stream().anyMatch(line -> line.strip().matches("@\\w*Test(Factory)?\\b.*"))
                    && lines.stream().filter(line -> line.matches("([a-z]+ )*class .*")).count()
                        > 1))
        .isEmpty();
  }

  /// The basic tier limits the `PATH` to its own tools, so a test must not look elsewhere.
  @Test
  void testsFindTheirToolsOnThePath() {
    Pattern elsewhere = Pattern.compile("[:\"](/usr(/local)?)?/sbin|(List\\.of|Builder)\\(\"/usr/");
    assertThat(filesWhere(lines -> lines.stream().anyMatch(elsewhere.asPredicate())))
        .as("tests that name a directory of programs")
        .noneMatch(file -> file.toString().contains("/src/test/") && !isFullTier(file));
  }

  private static boolean isFullTier(Path file) {
    return linesOf(Checkout.root().resolve(file)).stream()
        .anyMatch(line -> line.matches("@Tag\\(\"(guest|libvirt|cluster|package)\"\\)"));
  }

  private static List<Path> filesWhere(Predicate<List<String>> breaksTheRule) {
    return Checkout.javaFiles().stream()
        .filter(file -> breaksTheRule.test(linesOf(file)))
        .map(file -> Checkout.root().relativize(file))
        .sorted()
        .toList();
  }

  private static List<String> linesOf(Path file) {
    try {
      return Files.readAllLines(file);
    } catch (IOException e) {
      throw new UncheckedIOException(e);
    }
  }
}
