// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.files;

import io.varve.ops.OperationContext;
import io.varve.ops.io.Tool;
import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;

/// Runs a libguestfs tool to its end, with the settings of the [Appliance].
public final class GuestfsRun {
  private static final int TIMEOUT_MINUTES = 30;

  private GuestfsRun() {}

  /// Reports the phase each second, and kills the tool if the request is cancelled.
  public static Tool.Result of(
      OperationContext context, String phase, Tool tool, List<String> arguments)
      throws IOException {
    try (Workspace workspace = new Workspace()) {
      Path log = workspace.directory().resolve("output");
      ProcessBuilder command = tool.command(arguments.toArray()).redirectOutput(log.toFile());
      Appliance.configure(command, Appliance.settings(context.environment()), workspace);
      Process process = workspace.start(command);
      for (int second = 0; second < TIMEOUT_MINUTES * 60; second++) {
        context.progress(phase, 0, 0);
        if (Workspace.exits(process, 1000)) {
          return new Tool.Result(
              process.exitValue(), new String(Files.readAllBytes(log), StandardCharsets.UTF_8));
        }
      }
      return new Tool.Result(-1, "no result after " + TIMEOUT_MINUTES + " minutes");
    }
  }
}
