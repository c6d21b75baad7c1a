// SPDX-License-Identifier: Apache-2.0
package io.varve.tests.promise;

import static org.assertj.core.api.Assertions.assertThat;

import io.varve.tests.Checkout;
import java.io.ByteArrayOutputStream;
import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardOpenOption;
import java.util.ArrayList;
import java.util.List;
import java.util.regex.Pattern;
import javax.tools.ToolProvider;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/// The Java programs in the manuals of all releases compile against the built modules, on the
/// module path.
class ReleasedJavaTest {
  private static final Pattern PROGRAM = Pattern.compile("```java\n(.*?)```", Pattern.DOTALL);

  private final Path released = Released.file("java.md");

  @TempDir Path folder;

  @Test
  void programsCompile() throws IOException {
    if (Released.RECORDING) {
      recordTheManual();
    }
    List<String> arguments = new ArrayList<>();
    for (String program : programs(released)) {
      Path source = folder.resolve("Program" + arguments.size() + ".java");
      arguments.add(Files.writeString(source, program).toString());
    }
    assertThat(arguments).isNotEmpty();
    Path lib = Path.of(System.getProperty("varve.home"), "lib");
    arguments.addAll(List.of("-proc:none", "-d", folder.toString(), "-cp", folder.toString()));
    arguments.addAll(List.of("--module-path", lib.toString()));
    arguments.addAll(List.of("--add-modules", "io.varve.catalog,io.varve.img,io.varve.nbd"));

    ByteArrayOutputStream errors = new ByteArrayOutputStream();
    int exit =
        ToolProvider.getSystemJavaCompiler()
            .run(null, errors, errors, arguments.toArray(String[]::new));

    assertThat(exit).as(errors.toString(StandardCharsets.UTF_8)).isZero();
  }

  private void recordTheManual() throws IOException {
    List<String> known = programs(released);
    for (String program : programs(Checkout.root().resolve("docs/java.md"))) {
      if (!known.contains(program)) {
        Files.writeString(released, "\n```java\n" + program + "```\n", StandardOpenOption.APPEND);
      }
    }
  }

  private static List<String> programs(Path page) throws IOException {
    return PROGRAM.matcher(Files.readString(page)).results().map(found -> found.group(1)).toList();
  }
}
