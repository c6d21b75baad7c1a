// SPDX-License-Identifier: Apache-2.0
package io.varve.cli.selftest;

import io.varve.ops.io.Tool;
import java.io.IOException;
import java.io.OutputStream;
import java.lang.ProcessBuilder.Redirect;
import java.nio.file.Path;

/// A shell that cleans up if this process exits without dismissing it, as after SIGKILL. It has its
/// own session, so that signals to the process group do not reach it.
final class Watchdog {
  private static final String SCRIPT =
      "read -r dismissed || exec \"$0\" self-test --clean-up --dir \"$1\"";

  private final Process process;

  private Watchdog(Process process) {
    this.process = process;
  }

  static Watchdog start(Tool setsid, Path launcher, Path parent) throws IOException {
    ProcessBuilder command =
        setsid
            .command("/bin/sh", "-c", SCRIPT, launcher, parent)
            .redirectInput(Redirect.PIPE)
            .redirectOutput(Redirect.DISCARD);
    command.environment().remove("VARVE_SERVER");
    return new Watchdog(command.start());
  }

  void dismiss() throws IOException {
    if (process.isAlive()) {
      try (OutputStream pipe = process.getOutputStream()) {
        pipe.write('\n');
      }
    }
  }
}
