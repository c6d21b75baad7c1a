// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.io;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;

/// A systemd unit of the package. The units use the system's home, so they exist for no other.
public enum SystemdUnit {
  SERVER("varve-serve.service"),
  UPKEEP_TIMER("varve-upkeep.timer");

  private static final Path SYSTEM_HOME = Path.of("/var/lib/varve");

  private final String unit;

  SystemdUnit(String unit) {
    this.unit = unit;
  }

  public String unit() {
    return unit;
  }

  /// False also if the administrator has masked it.
  public boolean existsFor(Path home) throws IOException {
    return mayExistFor(home) && systemctl("cat");
  }

  /// The part of [#existsFor] that starts no process.
  public boolean mayExistFor(Path home) throws IOException {
    return home.equals(SYSTEM_HOME)
        && Files.isDirectory(Path.of("/run/systemd/system"))
        && !isMasked();
  }

  private boolean isMasked() throws IOException {
    Path link = Path.of("/etc/systemd/system", unit);
    return Files.isSymbolicLink(link) && Files.readSymbolicLink(link).equals(Path.of("/dev/null"));
  }

  /// Runs `systemctl ARGUMENTS UNIT`, and returns true if that succeeds.
  public boolean systemctl(String... arguments) throws IOException {
    List<String> command = new ArrayList<>(List.of("systemctl", "--quiet"));
    command.addAll(List.of(arguments));
    command.add(unit);
    return succeeds(command);
  }

  /// Starts `varve ARGUMENTS` for the system's home as a transient service, which outlives the
  /// login session. Returns true if it has started.
  public static boolean startTransient(String description, List<String> arguments)
      throws IOException {
    List<String> command =
        new ArrayList<>(
            List.of("systemd-run", "--quiet", "--no-ask-password", "--collect", "--nice=10"));
    command.add("--description=" + description);
    command.addAll(List.of("/usr/bin/varve", "--home", SYSTEM_HOME.toString()));
    command.addAll(arguments);
    return succeeds(command);
  }

  private static boolean succeeds(List<String> command) throws IOException {
    Process process =
        new ProcessBuilder(command)
            .redirectErrorStream(true)
            .redirectOutput(ProcessBuilder.Redirect.DISCARD)
            .start();
    return process.onExit().join().exitValue() == 0;
  }
}
