// SPDX-License-Identifier: Apache-2.0
package io.varve.cli;

import java.io.ByteArrayInputStream;
import java.io.OutputStream;
import java.nio.charset.StandardCharsets;
import java.util.List;
import java.util.Map;

/// Runs what people type most, once, in a folder that it is given, while the JVM notes which
/// classes that takes: from the notes it makes the cache that the launcher starts from (JEP 483).
/// What a command answers does not matter here.
final class Training {
  private static final List<String> COMMANDS =
      List.of(
          "--help",
          "version",
          "pool create main %s/pool",
          "pool list",
          "pool show main",
          "disk create main/d 64M",
          "disk write d 0",
          "snapshot create d@one",
          "disk write d 0 --io",
          "snapshot create d@two",
          "snapshot create d@two",
          "snapshot list d",
          "snapshot list d --json",
          "snapshot show d@one",
          "snapshot diff d@one d",
          "clone fast d@one c",
          "clone full d@one f",
          "disk list",
          "disk list --json",
          "disk show d",
          "disk read d 0 --length 5",
          "where d 0",
          "check d",
          "snapshot delete d@two --dry-run",
          "snapshot delete d@two --yes",
          "snapshot revert d@one --yes",
          "clone flatten c",
          "job list",
          "job run",
          "disk export f %s/f.qcow2",
          "disk import main/i %s/f.qcow2",
          "disk resize f 128M",
          "disk delete c --yes",
          "repo add r %s/repository",
          "backup create main/f r",
          "disk write f 0",
          "backup create main/f r",
          "io d",
          "doctor",
          "disk show missing",
          "snapshot --help",
          "no-such-command");

  private Training() {}

  public static void main(String[] arguments) {
    String folder = arguments[0];
    for (String command : COMMANDS) {
      Main.run(terminal(folder), command.formatted(folder).split(" "));
    }
  }

  private static Terminal terminal(String folder) {
    return new Terminal(
        new ByteArrayInputStream("hello".getBytes(StandardCharsets.UTF_8)),
        OutputStream.nullOutputStream(),
        OutputStream.nullOutputStream(),
        Terminal.Tty.NONE,
        Map.of("VARVE_HOME", folder + "/home", "LC_ALL", "C.UTF-8", "RESTIC_PASSWORD", "training"));
  }
}
