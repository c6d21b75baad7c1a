// SPDX-License-Identifier: Apache-2.0
package io.varve.testkit;

import java.io.IOException;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;

/// The referee for backups: the `restic` program, on one repository.
///
/// @param options added to every command
public record Restic(String location, List<String> options) {
  public static final String PASSWORD = "correct horse";

  public Restic(String location) {
    this(location, List.of());
  }

  /// Runs a command, whatever its exit code.
  public ToolRun run(String... arguments) throws IOException {
    return ToolRun.of(command(arguments));
  }

  /// Writes a file of a snapshot to `target`.
  public Path dump(String snapshot, String file, Path target) throws IOException {
    List<String> command =
        new ArrayList<>(List.of("sh", "-c", "\"$@\" >\"$0\"", target.toString()));
    command.addAll(command("dump", snapshot, file));
    ToolRun.of(command).ok();
    return target;
  }

  private List<String> command(String... arguments) {
    List<String> command =
        new ArrayList<>(
            List.of(
                "env",
                "-i",
                "RESTIC_PASSWORD=" + PASSWORD,
                "AWS_ACCESS_KEY_ID=" + S3Server.KEY_ID,
                "AWS_SECRET_ACCESS_KEY=" + S3Server.SECRET,
                Tools.require("restic").toString(),
                "--no-cache",
                "--repo",
                location));
    command.addAll(options);
    command.addAll(List.of(arguments));
    return command;
  }
}
