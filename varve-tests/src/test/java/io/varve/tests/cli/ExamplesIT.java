// SPDX-License-Identifier: Apache-2.0
package io.varve.tests.cli;

import static org.assertj.core.api.Assertions.assertThat;

import io.varve.cli.command.WholeTree;
import java.io.IOException;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import picocli.CommandLine.Model.CommandSpec;

/// Each help has an example, and all examples of one help work as they stand, typed in order. Their
/// folders lie in the test's own.
@Tag("slow")
class ExamplesIT {
  private static final String NO_DISKS = "disk delete shop --with-snapshots; disk unregister db";

  private static final String REPO =
      "repo add offsite /srv/backups --password-file backup.password";

  /// What the examples of a command find, beside the usual. "vm" is a VM that runs on the disk
  /// shop, "vm off" the same after its end, "bash" does something to the files.
  private static final Map<String, String> BEFORE =
      Map.ofEntries(
          Map.entry("varve", "bash rm -r home srv/varve"),
          Map.entry("varve pool", "bash rm -r home srv/varve"),
          Map.entry("varve pool create", "bash rm -r home srv/varve"),
          Map.entry("varve pool rescan", "bash mkdir mnt/moved && mv srv/varve mnt/moved/"),
          Map.entry("varve pool forget", "pool create old /srv/old"),
          Map.entry("varve pool remove-host", "pool add-host main host-2"),
          Map.entry("varve pool remove-witness", "pool add-witness main witness-1"),
          Map.entry("varve disk", NO_DISKS),
          Map.entry("varve disk create", NO_DISKS + "; bash rm mnt/lun7/db.qcow2"),
          Map.entry("varve disk import", NO_DISKS),
          Map.entry("varve disk register", NO_DISKS),
          Map.entry(
              "varve disk apply",
              "snapshot diff --full shop@monday --stream > shop-monday.vdiff;"
                  + "snapshot diff shop@monday shop@tuesday --stream > tuesday.vdiff;"
                  + NO_DISKS),
          Map.entry("varve disk delete", "clone fast shop@clean desk-007"),
          Map.entry("varve disk undelete", "disk delete shop --with-snapshots --grace 24h"),
          Map.entry("varve snapshot hold", "snapshot create shop@quarter"),
          Map.entry(
              "varve snapshot release",
              "snapshot create shop@quarter; snapshot hold shop@quarter --reason test"),
          Map.entry("varve snapshot delete", "snapshot create shop@a; snapshot create shop@c"),
          Map.entry("varve snapshot undelete", "snapshot delete shop@clean --grace 24h"),
          Map.entry("varve clone flatten", "clone fast shop@clean desk-007"),
          Map.entry("varve clone promote", "snapshot create shop@before"),
          Map.entry("varve vm", "vm"),
          Map.entry("varve vm remove", "vm"),
          Map.entry("varve vm rename", "vm"),
          Map.entry("varve vm move", "pool create fast /srv/fast; vm; vm off"),
          Map.entry("varve disk move", "pool create fast /srv/fast"),
          Map.entry("varve vm show", "vm; vm snapshot shop@before-upgrade"),
          Map.entry("varve hook test", "hook set syslog --on failure --command true"),
          Map.entry("varve hook remove", "hook set syslog --on failure --command true"),
          Map.entry("varve vm snapshot", "vm with two disks"),
          Map.entry("varve vm revert", "vm; vm snapshot shop@before-upgrade; vm off"),
          Map.entry("varve vm clone", "pool create ssd /srv/ssd; vm"),
          Map.entry("varve vm delete", "vm; vm snapshot shop@before-upgrade; vm off"),
          Map.entry(
              "varve schedule",
              "disk create main/db 1G; disk create main/scratch 1G; schedule set main/db --keep"
                  + " 24h"),
          Map.entry(
              "varve vm protect",
              "repo add usb-a /srv/usb-a --password-file backup.password;"
                  + "repo add usb-b /srv/usb-b --password-file backup.password; vm"),
          Map.entry("varve replica", "pool create usb /srv/usb"),
          Map.entry("varve repo remove", REPO),
          Map.entry("varve runs", REPO + "; backup create shop offsite"),
          Map.entry(
              "varve backup", REPO + "; snapshot create shop@nightly; backup create shop offsite"),
          Map.entry("varve token revoke", "token create ci --role viewer"),
          Map.entry("varve attach", "serve"),
          Map.entry("varve detach", "serve; attach shop"),
          Map.entry("varve job", "snapshot delete shop@monday --background"));

  @TempDir Path folder;

  @Test
  void allWorkAsTheyStand() throws IOException {
    List<String> wrong = new ArrayList<>();
    try (TypedStage stage = new TypedStage(folder)) {
      for (CommandSpec command : commands(WholeTree.root())) {
        String name = command.qualifiedName();
        List<String> examples =
            String.join("\n", command.usageMessage().footer())
                .replace("%%", "%")
                .replace("|\n", "| ")
                .lines()
                .map(String::strip)
                .filter(line -> line.startsWith("varve "))
                .toList();
        if (examples.isEmpty()) {
          wrong.add(name + " has no example");
        }
        String group = name.replaceFirst("^(varve (job|schedule|copy|replica|backup)) .*", "$1");
        String before = BEFORE.getOrDefault(group, "");
        for (int i = 0; i < examples.size(); i++) {
          // Alone, or after those above it.
          if (!stage.works(before, examples.subList(i, i + 1)).isEmpty()
              && !stage.works("", examples.subList(i, i + 1)).isEmpty()) {
            wrong.addAll(stage.works(before, examples.subList(0, i + 1)));
          }
        }
      }
    }
    assertThat(wrong).isEmpty();
  }

  private static Set<CommandSpec> commands(CommandSpec spec) {
    Set<CommandSpec> all = new LinkedHashSet<>();
    if (!spec.usageMessage().hidden()) {
      all.add(spec);
      spec.subcommands().values().forEach(sub -> all.addAll(commands(sub.getCommandSpec())));
    }
    return all;
  }
}
