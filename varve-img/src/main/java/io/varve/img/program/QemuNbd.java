// SPDX-License-Identifier: Apache-2.0
package io.varve.img.program;

import io.varve.img.Console;
import io.varve.img.serve.ServeRun;
import java.util.List;

/// The program `qemu-nbd`: offers one image to clients over NBD.
public final class QemuNbd {
  private QemuNbd() {}

  /// Runs the program and ends the process with its exit code.
  public static void main(String[] arguments) {
    Programs.end(run(Console.system("qemu-nbd"), arguments));
  }

  /// Runs the program and returns its exit code, when the last client has left. Nothing is thrown.
  public static int run(Console console, String... arguments) {
    int exit =
        Programs.guarded(
            console,
            () -> {
              Programs.requireText(arguments);
              return new ServeRun(console).run(List.of(arguments));
            });
    console.finish();
    return exit;
  }
}
