// SPDX-License-Identifier: Apache-2.0
package io.varve.img.parity;

import static org.assertj.core.api.Assertions.assertThat;
import static org.junit.jupiter.api.DynamicTest.dynamicTest;

import io.varve.testkit.QemuTools;
import io.varve.testkit.Shards;
import java.io.IOException;
import java.nio.file.FileVisitResult;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.SimpleFileVisitor;
import java.nio.file.attribute.BasicFileAttributes;
import java.util.ArrayList;
import java.util.List;
import java.util.stream.IntStream;
import java.util.stream.Stream;
import org.junit.jupiter.api.Assumptions;
import org.junit.jupiter.api.DynamicNode;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.TestFactory;
import org.junit.jupiter.api.parallel.Execution;
import org.junit.jupiter.api.parallel.ExecutionMode;

/// Every script under `resources/parity`: a user who calls qemu-img and qemu-io cannot tell ours
/// from the real ones, nor a mixture of both, by text, exit code or files. What a script may
/// contain is described in [Script] and [Props].
///
/// A build runs each script with ours alone, and every second one with one of the two mixtures as
/// well, by turns; `-Dvarve.iterations=1` runs each with both. `-Dvarve.parity=PART` runs only the
/// scripts whose path contains PART.
@Tag("slow")
@Shards(3)
class ParityTest {
  private static final boolean ALL = !System.getProperty("varve.iterations", "").isBlank();

  /// Scripts run side by side: most of their time is that of small processes.
  @Execution(ExecutionMode.CONCURRENT)
  @TestFactory
  Stream<DynamicNode> speaksAsTheRealToolsDo() throws IOException {
    Assumptions.assumeTrue(QemuTools.require().atLeast(10, 0), "the words of QEMU 10 are compared");
    Path root = Path.of("src/test/resources/parity").toAbsolutePath();
    String part = System.getProperty("varve.parity", "");
    List<Path> scripts;
    try (Stream<Path> files = Files.walk(root)) {
      scripts = files.filter(Files::isRegularFile).sorted().toList();
    }
    assertThat(scripts).isNotEmpty();
    return IntStream.range(0, scripts.size())
        .filter(i -> root.relativize(scripts.get(i)).toString().contains(part))
        .mapToObj(i -> node(root.relativize(scripts.get(i)).toString(), scripts.get(i), i));
  }

  private static DynamicNode node(String name, Path script, int number) {
    List<ParityRun.Mixture> all = List.of(ParityRun.Mixture.values());
    List<ParityRun.Mixture> some = new ArrayList<>(List.of(all.getFirst()));
    if (number % 2 == 0) {
      some.add(all.get(1 + number / 2 % 2));
    }
    return dynamicTest(name, () -> runAlike(script, ALL ? all : some));
  }

  private static void runAlike(Path script, List<ParityRun.Mixture> mixtures) throws IOException {
    Path folder = Files.createTempDirectory("varve-parity").toRealPath();
    try {
      ParityRun run = new ParityRun(Script.parse(Files.readAllLines(script)), folder);
      List<String> differences = new ArrayList<>();
      for (ParityRun.Mixture mixture : mixtures) {
        differences.addAll(run.differences(mixture));
      }
      assertThat(String.join("\n\n", differences)).isEmpty();
    } finally {
      delete(folder);
    }
  }

  static void delete(Path folder) throws IOException {
    Files.walkFileTree(
        folder,
        new SimpleFileVisitor<>() {
          @Override
          public FileVisitResult visitFile(Path file, BasicFileAttributes attributes)
              throws IOException {
            Files.delete(file);
            return FileVisitResult.CONTINUE;
          }

          @Override
          public FileVisitResult postVisitDirectory(Path visited, IOException failure)
              throws IOException {
            Files.delete(visited);
            return FileVisitResult.CONTINUE;
          }
        });
  }
}
