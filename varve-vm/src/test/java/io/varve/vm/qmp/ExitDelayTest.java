// SPDX-License-Identifier: Apache-2.0
package io.varve.vm.qmp;

import static org.assertj.core.api.Assertions.assertThat;

import io.varve.engine.vm.VmException;
import java.io.File;
import java.io.IOException;
import java.nio.file.Path;
import java.util.List;
import java.util.concurrent.TimeUnit;
import org.junit.jupiter.api.Test;

/// A program that is asked to end while a guest is frozen.
class ExitDelayTest {
  /// The program: it tells when the guest is frozen, and when it is thawed.
  static final class Freezing {
    private Freezing() {}

    public static void main(String[] arguments) throws VmException {
      new ImageSnapshots(
              null,
              () -> {
                System.out.println("frozen");
                try {
                  while (!ExitDelay.isAsked()) {
                    Thread.sleep(10);
                  }
                  Thread.sleep(300);
                } catch (InterruptedException e) {
                  throw new AssertionError(e);
                }
                System.out.println("thawed");
                throw new VmException("over", "");
              },
              List::of)
          .take(List.of(), "one", true);
    }
  }

  /// Maven has the module and its tests elsewhere than on the class path.
  private static String classes() {
    return String.join(
        File.pathSeparator,
        System.getProperty("java.class.path"),
        System.getProperty("jdk.module.path", ""),
        "target/classes",
        "target/test-classes");
  }

  @Test
  void aSnapshotInsideImagesThawsTheGuestFirst() throws IOException, InterruptedException {
    String java = Path.of(System.getProperty("java.home"), "bin", "java").toString();
    Process program =
        new ProcessBuilder(java, "-cp", classes(), Freezing.class.getName())
            .redirectError(ProcessBuilder.Redirect.DISCARD)
            .start();
    try (var lines = program.inputReader()) {
      assertThat(lines.readLine()).isEqualTo("frozen");
      // That of the process itself would close its output.
      program.toHandle().destroy();
      assertThat(lines.readLine()).isEqualTo("thawed");
      assertThat(program.waitFor(30, TimeUnit.SECONDS)).isTrue();
    } finally {
      program.destroyForcibly();
    }
  }
}
