// SPDX-License-Identifier: Apache-2.0
package io.varve.testkit.runner;

import io.varve.testkit.Tools;
import java.io.Closeable;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.attribute.PosixFilePermissions;
import java.util.List;
import java.util.Optional;
import java.util.stream.Stream;

/// The `PATH` of the basic tier: one directory with links to that tier's programs and to Java. A
/// test that runs another program fails, even if the machine has it.
record BasicPath(Path directory) implements Closeable {
  /// @param list `dev/test-tools.tsv`
  static BasicPath create(Path list) throws IOException {
    // Outside the checkout, because some tests run programs as another user.
    Path directory = Files.createTempDirectory("varve-basic-tools");
    Files.setPosixFilePermissions(directory, PosixFilePermissions.fromString("rwxr-xr-x"));
    Files.createSymbolicLink(
        directory.resolve("java"), Path.of(System.getProperty("java.home"), "bin/java"));
    for (String program : programs(list)) {
      Optional<Path> found = Tools.find(program);
      if (found.isPresent()) {
        Files.createSymbolicLink(directory.resolve(program), found.get().toAbsolutePath());
      }
    }
    return new BasicPath(directory);
  }

  private static List<String> programs(Path list) throws IOException {
    return Files.readAllLines(list).stream()
        .filter(line -> line.startsWith("basic\t"))
        .flatMap(line -> Stream.of(line.split("\t")[2].split(" ")))
        .filter(name -> !name.startsWith("/"))
        .toList();
  }

  @Override
  public void close() throws IOException {
    try (Stream<Path> links = Files.list(directory)) {
      for (Path link : links.toList()) {
        Files.delete(link);
      }
    }
    Files.delete(directory);
  }
}
