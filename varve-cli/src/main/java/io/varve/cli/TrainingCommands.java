// SPDX-License-Identifier: Apache-2.0
package io.varve.cli;

import java.util.List;

/// The commands that each start-up cache is trained on. The launcher selects the cache of a
/// command.
///
/// `%s` is the directory of the training, and `!` marks a command that is expected to fail.
final class TrainingCommands {
  /// For the everyday commands on VMs.
  static final List<String> VM =
      List.of(
          "pool create main %s/pool",
          "vm adopt training --pool main",
          "vm snapshot training@one",
          "disk write training 0",
          "vm snapshot training@two",
          "disk write training 0",
          "vm revert training@two --yes",
          "vm clone training@two copy",
          "vm reset copy --yes",
          "vm delete training@one --yes",
          "vm start training",
          "vm revert training@two --restart --yes");

  /// Follows [#VM] and [#GENERAL], while the training holds the image's locks in place of QEMU.
  static final List<String> RUNNING =
      List.of(
          "vm list",
          "vm show training",
          "vm delete training@two --yes",
          // The test driver cannot switch the files of a running domain, so this rolls back.
          "! vm snapshot training@live");

  /// For commands that run on a server.
  static final List<String> CLIENT =
      List.of(
          "version",
          "pool create main %s/pool",
          "vm adopt training --pool main",
          "vm snapshot training@one",
          "vm clone training@one copy",
          "vm list",
          "vm show training",
          "vm revert training@one --yes",
          "vm delete training@one --yes",
          "disk list",
          "! vm show missing");

  /// For all other commands.
  static final List<String> GENERAL =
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
          "! no-such-command");

  private TrainingCommands() {}
}
