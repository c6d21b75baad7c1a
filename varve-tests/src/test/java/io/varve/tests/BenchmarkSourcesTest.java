// SPDX-License-Identifier: Apache-2.0
package io.varve.tests;

import static org.assertj.core.api.Assertions.assertThat;

import java.io.ByteArrayOutputStream;
import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.stream.Stream;
import javax.tools.ToolProvider;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

/// The benchmarks and the example project are no Maven modules, so nothing else compiles them.
@Tag("slow")
class BenchmarkSourcesTest {
  @ParameterizedTest
  @ValueSource(strings = {"bench/src", "examples/java/src"})
  void compile(String directory, @TempDir Path classes) throws IOException {
    List<String> arguments = new ArrayList<>();
    try (Stream<Path> files = Files.walk(Checkout.root().resolve(directory))) {
      files.map(Path::toString).filter(name -> name.endsWith(".java")).forEach(arguments::add);
    }
    arguments.addAll(
        List.of(
            "-proc:none", "-d", classes.toString(), "-cp", System.getProperty("java.class.path")));
    ByteArrayOutputStream errors = new ByteArrayOutputStream();
    int exit =
        ToolProvider.getSystemJavaCompiler()
            .run(null, errors, errors, arguments.toArray(String[]::new));
    assertThat(exit).as(errors.toString(StandardCharsets.UTF_8)).isZero();
  }
}
