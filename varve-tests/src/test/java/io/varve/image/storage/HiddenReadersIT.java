// SPDX-License-Identifier: Apache-2.0
package io.varve.image.storage;

import static java.nio.charset.StandardCharsets.US_ASCII;
import static org.assertj.core.api.Assertions.assertThat;
import static org.junit.jupiter.api.Assumptions.assumeTrue;

import io.varve.testkit.QemuHolder;
import io.varve.testkit.QemuTools;
import io.varve.testkit.ToolRun;
import java.io.IOException;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/// A lock whose holder cannot be seen counts as a reader. The question is asked by a process
/// without capabilities, which cannot inspect a process that has some.
@Tag("interop")
class HiddenReadersIT {
  private static final List<String> NO_CAPABILITIES = List.of("setpriv", "--bounding-set=-all");

  @TempDir Path folder;
  private Path base;
  private Path known;
  private Path unknown;

  /// Prints whether anybody reads the first image other than through the second.
  static final class Question {
    private Question() {}

    public static void main(String[] files) throws IOException {
      // A merge has the layer open when it asks, and must not take that for the other reader.
      Path image = Path.of(files[0]);
      try (var _ = FileStorage.open(image, FileAccess.READ_ONLY, LockMode.FORCE_SHARE);
          var _ = FileStorage.open(Path.of(files[1]), FileAccess.READ_ONLY, LockMode.FORCE_SHARE)) {
        System.out.print(OtherReaders.anyBeside(image, List.of(Path.of(files[1]))));
      }
    }
  }

  @BeforeEach
  void createOverlays() throws IOException {
    assumeTrue("root".equals(System.getProperty("user.name")), "only root has capabilities");
    QemuTools qemu = QemuTools.require();
    base = folder.resolve("base.qcow2");
    known = folder.resolve("known.qcow2");
    unknown = folder.resolve("unknown.qcow2");
    qemu.create(base, 1 << 20, "compat=1.1");
    for (Path overlay : List.of(known, unknown)) {
      qemu.img("create", "-q", "-fqcow2", "-Fqcow2", "-b" + base, overlay.toString()).ok();
    }
  }

  @Test
  void aHiddenReaderCounts() throws IOException {
    try (QemuHolder _ = QemuHolder.io(unknown)) {
      assertThat(isReadBesideKnown()).isTrue();
    }
    assertThat(isReadBesideKnown()).isFalse();
  }

  @Test
  void aVisibleReaderDoesNotMaskAHiddenOne() throws IOException {
    Process visible = start("qemu-io", "-f", "qcow2", known.toString());
    try {
      visible.getOutputStream().write("length\n".getBytes(US_ASCII));
      visible.getOutputStream().flush();
      assertThat(visible.inputReader().readLine()).endsWith("1 MiB");
      assertThat(isReadBesideKnown()).isFalse();
      try (QemuHolder _ = QemuHolder.io(unknown)) {
        assertThat(isReadBesideKnown()).isTrue();
      }
    } finally {
      visible.destroyForcibly().onExit().join();
    }
  }

  private static Process start(String... command) throws IOException {
    return new ProcessBuilder(withoutCapabilities(command)).redirectErrorStream(true).start();
  }

  private boolean isReadBesideKnown() throws IOException {
    List<String> command =
        withoutCapabilities(
            Path.of(System.getProperty("java.home"), "bin", "java").toString(),
            "-XX:+UseSerialGC",
            "-XX:TieredStopAtLevel=1",
            "--enable-native-access=ALL-UNNAMED",
            "-cp",
            System.getProperty("java.class.path"),
            Question.class.getName(),
            base.toString(),
            known.toString());
    String answer = ToolRun.of(command).ok().out();
    assertThat(answer).isIn("true", "false");
    return Boolean.parseBoolean(answer);
  }

  private static List<String> withoutCapabilities(String... command) {
    List<String> all = new ArrayList<>(NO_CAPABILITIES);
    all.addAll(List.of(command));
    return all;
  }
}
