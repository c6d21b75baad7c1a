// SPDX-License-Identifier: Apache-2.0
package io.varve.tests.manual;

import static org.assertj.core.api.Assertions.assertThat;

import io.varve.api.system.FindingCode;
import io.varve.engine.ProblemCode;
import io.varve.ops.Enums;
import io.varve.tests.Checkout;
import java.io.IOException;
import java.io.StringReader;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.Properties;
import java.util.TreeMap;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import java.util.stream.Stream;

/// The codes of findings and problems, with the comments of their enum constants.
final class CodeTables {
  private static final Pattern CONSTANT = Pattern.compile("((?:  ///.*\n)+)  ([A-Z_0-9]+)\\b");

  /// The calls that take a problem's code as a string.
  private static final Pattern LITERAL =
      Pattern.compile(
          "(?:Problem\\.of\\(\\s*\\d+,|\\b(?:refusal|refused|problem)\\()\\s*\"([a-z-]+)\",");

  private static final String OTHER_CODES =
      "varve-tests/src/test/resources/problem-codes.properties";

  private CodeTables() {}

  static String findings() throws IOException {
    Map<String, String> comments = comments("varve-api", FindingCode.class);
    List<String> rows =
        Stream.of(FindingCode.values())
            .map(code ->
                Markdown.row(
                    Markdown.code(Enums.word(code)),
                    Markdown.code(Enums.word(code.kind())),
                    comments.get(Enums.word(code))))
            .sorted()
            .toList();
    return Markdown.table(rows, "Code", "Kind", "Condition");
  }

  static Markdown problems() throws IOException {
    Map<String, String> meanings = comments("varve-engine", ProblemCode.class);
    StringBuilder sources = new StringBuilder();
    for (Path file : Checkout.javaFiles()) {
      if (file.toString().matches(".*/main/java/io/varve/(api|ops|server|cli/command)/.*")) {
        sources.append(Files.readString(file));
      }
    }
    Properties others = new Properties();
    others.load(new StringReader(Files.readString(Checkout.root().resolve(OTHER_CODES))));
    others.stringPropertyNames().forEach(code -> meanings.put(code, others.getProperty(code)));
    assertThat(others.stringPropertyNames())
        .as("unused codes in %s", OTHER_CODES)
        .filteredOn(code -> sources.indexOf('"' + code + '"') < 0)
        .isEmpty();
    assertThat(LITERAL.matcher(sources).results().map(match -> match.group(1)))
        .as("codes that %s lacks", OTHER_CODES)
        .filteredOn(code -> !meanings.containsKey(code))
        .isEmpty();
    List<String> rows = new ArrayList<>();
    meanings.forEach((code, meaning) -> rows.add(Markdown.row(Markdown.code(code), meaning)));
    return new Markdown("Problem codes")
        .block(
            "An error of the API or of `--json` has one of these in `code`. Later releases may add"
                + " codes.")
        .block(Markdown.table(rows, "Code", "Meaning"));
  }

  private static Map<String, String> comments(String module, Class<? extends Enum<?>> type)
      throws IOException {
    Path source =
        Checkout.root()
            .resolve(module, "src/main/java", type.getName().replace('.', '/') + ".java");
    Map<String, String> comments = new TreeMap<>();
    for (Matcher match = CONSTANT.matcher(Files.readString(source)); match.find(); ) {
      comments.put(
          match.group(2).toLowerCase(Locale.ROOT).replace('_', '-'),
          Markdown.escape(match.group(1).replace("  /// ", "")));
    }
    assertThat(comments)
        .as("commented constants of %s", type)
        .hasSameSizeAs(type.getEnumConstants());
    return comments;
  }
}
