// SPDX-License-Identifier: Apache-2.0
package io.varve.cli;

import static java.nio.charset.StandardCharsets.UTF_8;

import java.io.ByteArrayInputStream;
import java.io.ByteArrayOutputStream;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Arrays;
import java.util.List;
import java.util.Map;

/// Runs the everyday commands in an empty directory, while the JVM records their classes for the
/// start-up cache (JEP 483).
///
/// libvirt's in-process test driver simulates the VM, so no daemon is contacted. The exit status is
/// 1 if a command has an unexpected result, as on a host without libvirt's library. The cache is
/// then usable but incomplete.
final class Training {
  /// `%s` is the directory, and `!` marks a command that is expected to fail.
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
          "! snapshot create d@two",
          "snapshot list d",
          "snapshot list d --json",
          "snapshot show d@one",
          "snapshot diff d@one d",
          "clone fast d@one c",
          "clone full d@one f",
          "disk list",
          "disk list --json",
          "disk show d",
          "disk read d 0 5",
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
          "io d",
          "vm adopt training --pool main",
          "vm snapshot training@one",
          "disk write training 0",
          "vm snapshot training@two",
          "vm revert training@two --yes",
          "vm delete training@one --yes",
          "backup create vm:training r",
          "disk write training 0",
          "backup create vm:training r",
          "backup list r",
          "vm restore repo::r/training --pool main --as restored",
          "pool create vault %s/vault",
          "vm protect training --keep 24h,7d --to vault",
          "vm protect training --keep 24h,7d --to repo::r --yes",
          "disk write main/training 0",
          "vm snapshot training@three",
          "upkeep",
          "status",
          "vm start training",
          "vm list",
          "vm show training",
          // The test driver takes no image locks, so the running domain seems to have lost its
          // file.
          "! status",
          "doctor",
          "! disk show missing",
          "snapshot --help",
          "! no-such-command",
          // The test driver cannot switch the files of a running domain, so this stops halfway.
          "! vm snapshot training@live");

  /// Run state 5 is "shut off".
  private static final String HOST =
      """
      <node>
        <domain type='test' xmlns:test='http://libvirt.org/schemas/domain/test/1.0'>
          <name>training</name>
          <memory unit='MiB'>32</memory>
          <os><type>hvm</type></os>
          <devices>
            <disk type='file' device='disk'>
              <driver name='qemu' type='qcow2'/>
              <source file='FOLDER/f.qcow2'/>
              <target dev='vda' bus='virtio'/>
            </disk>
          </devices>
          <test:runstate>5</test:runstate>
        </domain>
      </node>
      """;

  private Training() {}

  public static void main(String[] arguments) throws IOException {
    String folder = arguments[0];
    Path host = Files.writeString(Path.of(folder, "host.xml"), HOST.replace("FOLDER", folder));
    System.setProperty("varve.libvirt.simulate", host.toString());
    boolean complete = true;
    for (String command : COMMANDS) {
      complete &= run(command, folder);
    }
    System.exit(complete ? 0 : 1);
  }

  /// Returns whether the command had the expected result, and prints its output if not.
  private static boolean run(String command, String folder) {
    boolean fails = command.startsWith("!");
    String[] words =
        Arrays.stream(command.split(" "))
            .skip(fails ? 1 : 0)
            .map(word -> word.formatted(folder))
            .toArray(String[]::new);
    ByteArrayOutputStream output = new ByteArrayOutputStream();
    Terminal terminal =
        new Terminal(
            new ByteArrayInputStream("hello".getBytes(UTF_8)),
            output,
            output,
            Terminal.Tty.NONE,
            Map.of(
                "VARVE_HOME",
                folder + "/home",
                "LC_ALL",
                "C.UTF-8",
                "RESTIC_PASSWORD",
                "training"));
    int status = Main.run(terminal, words);
    boolean expected = fails == (status != 0);
    if (!expected) {
      System.err.printf(
          "training: '%s' exited with %d%n%s", command, status, output.toString(UTF_8));
    }
    return expected;
  }
}
