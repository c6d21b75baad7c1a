// SPDX-License-Identifier: Apache-2.0
package io.varve.img;

import static org.assertj.core.api.Assertions.assertThat;

import io.varve.img.program.QemuIo;
import java.io.ByteArrayOutputStream;
import java.io.IOException;
import java.io.InputStream;
import java.io.OutputStream;
import java.io.RandomAccessFile;
import java.nio.charset.StandardCharsets;
import java.nio.file.Path;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

class QemuImgTest {
  private final ByteArrayOutputStream out = new ByteArrayOutputStream();
  private final ByteArrayOutputStream err = new ByteArrayOutputStream();

  @Test
  void anUnknownCommandIsRefusedInQemusWords() {
    assertThat(run("nosuch")).isEqualTo(1);
    assertThat(err.toString(StandardCharsets.UTF_8))
        .isEqualTo(
            """
            qemu-img: Command not found: nosuch
            Try 'qemu-img --help' for more information
            """);
  }

  @Test
  void aRunWithoutACommandLacksArguments() {
    assertThat(run()).isEqualTo(1);
    assertThat(err.toString(StandardCharsets.UTF_8))
        .isEqualTo(
            """
            qemu-img: Not enough arguments
            Try 'qemu-img --help' for more information
            """);
  }

  @Test
  void aNameThatIsNoTextIsRefusedBeforeAnythingIsMade() {
    assertThat(run("create", "a\ufffdb", "1M")).isEqualTo(1);
    assertThat(err.toString(StandardCharsets.UTF_8)).contains("is not valid UTF-8");
  }

  /// QEMU 10 aborts here.
  @Test
  void aDiskDoesNotGrowOverClustersThatAreCountedBehindItsEnd(@TempDir Path folder)
      throws IOException {
    String image = folder.resolve("a.qcow2").toString();
    run("create", "-f", "qcow2", "-o", "cluster_size=512,refcount_bits=1", image, "1M");
    try (RandomAccessFile file = new RandomAccessFile(image, "rw")) {
      file.seek(0x41d);
      file.write(0xff);
    }
    assertThat(run("resize", "--preallocation=falloc", image, "+1M")).isEqualTo(1);
    assertThat(err.toString(StandardCharsets.UTF_8)).contains("repair the image");
  }

  /// The real tool fills a buffer first, which takes it seconds.
  @Test
  void theLongestWriteIsRefusedForWhatTheDiskLacks(@TempDir Path folder) {
    String image = folder.resolve("a.qcow2").toString();
    run("create", "-q", "-f", "qcow2", image, "1M");
    Console console = new Console("qemu-io", folder, InputStream.nullInputStream(), out, err);

    assertThat(QemuIo.run(console, "-c", "write 0 2147483136", "a.qcow2")).isEqualTo(1);
    assertThat(out.toString(StandardCharsets.UTF_8))
        .isEqualTo("write failed: Input/output error\n");
  }

  /// `set -o pipefail; qemu-img --help | grep -q convert`
  @Test
  void aReaderWhoGoesEarlyIsNoFailure() {
    OutputStream broken =
        new OutputStream() {
          @Override
          public void write(int b) throws IOException {
            throw new IOException("Broken pipe");
          }
        };
    Console console =
        new Console("qemu-img", Path.of(""), InputStream.nullInputStream(), broken, err);

    assertThat(QemuImg.run(console, "--help")).isZero();
  }

  private int run(String... args) {
    Console console = new Console("qemu-img", Path.of(""), InputStream.nullInputStream(), out, err);
    return QemuImg.run(console, args);
  }
}
