// SPDX-License-Identifier: Apache-2.0
package io.varve.tests.promise;

import io.varve.tests.Checkout;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.regex.Pattern;
import java.util.stream.Stream;

/// What our modules show to everybody, as each `module-info.java` has it: its class file is missing
/// where `dev/quick` compiles. Modules that only tests use have none.
final class Exports {
  private static final Pattern COMMENT = Pattern.compile("//[^\n]*|/\\*.*?\\*/", Pattern.DOTALL);

  /// Without `to`: those are for the modules that it names.
  private static final Pattern EXPORT = Pattern.compile("\\bexports\\s+([\\w.]+)\\s*;");

  /// @param text without comments
  private record Descriptor(Path file, String text) {
    Stream<String> all(Pattern pattern) {
      return pattern.matcher(text).results().map(found -> found.group(1));
    }

    /// The public top-level types of a package: each has a file of its own.
    List<String> types(String name) {
      try (Stream<Path> files = Files.list(file.resolveSibling(name.replace('.', '/')))) {
        return files
            .map(source -> source.getFileName().toString())
            .filter(source -> source.endsWith(".java") && !source.equals("package-info.java"))
            .map(source -> name + "." + source.substring(0, source.lastIndexOf('.')))
            .toList();
      } catch (IOException e) {
        throw new UncheckedIOException(e);
      }
    }
  }

  private Exports() {}

  /// The top-level types in packages that everybody may use; not all of them are public.
  static Stream<String> types() {
    return descriptors().flatMap(each -> each.all(EXPORT).map(each::types).flatMap(List::stream));
  }

  private static Stream<Descriptor> descriptors() {
    return Checkout.javaFiles().stream()
        .filter(file -> file.endsWith("src/main/java/module-info.java"))
        .map(Exports::read);
  }

  private static Descriptor read(Path file) {
    try {
      return new Descriptor(file, COMMENT.matcher(Files.readString(file)).replaceAll(" "));
    } catch (IOException e) {
      throw new UncheckedIOException(e);
    }
  }
}
