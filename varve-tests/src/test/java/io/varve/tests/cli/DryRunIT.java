// SPDX-License-Identifier: Apache-2.0
package io.varve.tests.cli;

import static org.assertj.core.api.Assertions.assertThat;

import io.varve.cli.command.WholeTree;
import io.varve.testkit.LibvirtDaemon;
import io.varve.testkit.ToolRun;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Clock;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.TreeSet;
import java.util.regex.Pattern;
import org.assertj.core.api.SoftAssertions;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import picocli.CommandLine.Model.CommandSpec;

/// No dry run reads as if it had acted.
@Tag("libvirt")
class DryRunIT {
  /// They need a cluster. `ClusterGuideIT` compares the plan of a takeover, whose lines about VMs
  /// are also those of a maintenance.
  private static final Set<String> ON_CLUSTERS = Set.of("host maintenance", "host takeover");

  /// A past participle is allowed after "would be" or "to be", except for "deleted". It may also be
  /// the name of a snapshot, or the reason for its deletion.
  private static final Pattern ACTED =
      Pattern.compile(
          "deleted|(?<!snapshots: |would be |to be |nothing was"
              + " )\\b(removed|freed|merged|moved|taken|took"
              + "|expired|copied|restored|reverted|adopted|released|created|changed|dropped|ended|replaced|overwrote|no"
              + " longer protected)\\b(?!: @)");

  private final Set<String> tried = new TreeSet<>(ON_CLUSTERS);
  private final SoftAssertions softly = new SoftAssertions();
  private Cli varve;

  private void ok(String... lines) {
    List.of(lines).forEach(line -> varve.ok(line.split(" ")));
  }

  private void dryRun(String command, String... variants) {
    tried.add(command);
    for (String arguments : variants) {
      String line = (command + " --dry-run " + arguments).strip();
      Cli.Result result = varve.run(line.split(" "));
      System.out.println("$ " + line + "\n" + result.out() + result.err());
      softly.assertThat(result.code()).as("%s: %s", line, result.err()).isZero();
      softly.assertThat(result.out()).as(line).doesNotContainPattern(ACTED);
      softly.assertThat(result.out()).as(line).endsWith("nothing was changed\n");
      softly.assertThat(result.err()).as(line).doesNotContain("deleted");
    }
  }

  private static void collect(CommandSpec command, Set<String> names) {
    if (command.findOption("--dry-run") != null) {
      names.add(command.qualifiedName().replaceFirst("^varve ", ""));
    }
    command.subcommands().values().forEach(each -> collect(each.getCommandSpec(), names));
  }

  @Test
  void everyDryRunSaysWhatItWouldDo() throws IOException {
    try (LibvirtDaemon daemon = LibvirtDaemon.startWithoutHook();
        LibvirtBed bed = new LibvirtBed(daemon)) {
      varve = bed.cli;
      bed.define("web", "<devices>" + bed.diskXml("root", "vda") + "</devices>");
      ok(
          "pool create vault " + bed.folder.resolve("vault"),
          "pool create new " + bed.folder + "/new");
      for (int i = 1; i <= 3; i++) {
        ok("disk write p/root 0 --length 64K --pattern " + i, "vm snapshot web@s" + i);
      }
      ok("vm clone web@s1 twin", "vm revert web@s2 --yes", "vm snapshot web@brief --expires 1h");
      ok("disk create p/base 1M", "disk write base 0 --length 64K --pattern 1");
      ok(
          "snapshot create base@a",
          "clone fast base@a thin",
          "disk delete base --with-snapshots --yes");

      dryRun(
          "snapshot delete",
          "root@s1",
          "root@s2",
          "root@s3",
          "root@brief --grace 1d",
          "root --keep 1");
      dryRun("disk delete", "p/root --with-snapshots", "thin --grace 1d");
      assertThat(varve.ok("disk", "delete", "thin", "--dry-run", "--grace", "1d").out())
          .contains("only after 1d");
      dryRun("vm delete", "web@s3", "web --undefine");
      dryRun("vm revert", "web@s1", "web@s1 --keep-as old --restore-definition");
      dryRun("clone flatten", "thin");
      dryRun("vm flatten", "twin");
      dryRun("vm reset", "twin", "--all --to web@s2");
      dryRun("pool compact", "p");
      dryRun("disk move", "thin --pool new");
      dryRun("vm move", "web --pool new --with-clones");
      dryRun("vm release", "web --to " + Files.createDirectory(bed.folder.resolve("out")));
      ok("pool set p --undelete-for 1d", "snapshot delete root@s3 --yes");
      dryRun("snapshot delete", "root@s2");
      dryRun("disk delete", "p/root --with-snapshots");
      dryRun("vm revert", "web@s1");
      ok("pool set p --undelete-for none");
      dryRun(
          "vm protect",
          "web --keep 1d --to vault",
          "--all --keep 7d --pool p --libvirt " + daemon.uri());

      ok("vm protect web --keep 2d --to vault");
      dryRun("vm protect", "web --off");
      String target = " --pool new --libvirt " + daemon.uri();
      dryRun(
          "vm restore",
          "vault/web --as other" + target,
          "vault --all" + target,
          "vault/web --replace");
      for (int day = 1; day <= 2; day++) {
        Clock later = Clock.offset(Clock.systemUTC(), Duration.ofDays(day));
        varve = new Cli(bed.folder.resolve("home"), Map.of(), later);
        ok("disk write p/root 0 --length 4K --pattern " + day);
        dryRun("upkeep", "");
        ok("upkeep");
      }
      ok("schedule set vm:web --keep 1d --yes");
      dryRun("upkeep", "");

      bed.start("twin");
      bed.virsh(
          "snapshot-create-as",
          "twin",
          "foreign",
          "--disk-only",
          "--diskspec",
          "vda,file=" + bed.folder.resolve("foreign"));
      dryRun("vm take-in", "twin");

      Path image = bed.folder.resolve("legacy.qcow2");
      ToolRun.of(List.of("qemu-img", "create", "-f", "qcow2", image.toString(), "1M")).ok();
      dryRun("disk adopt", "p/legacy " + image);
      bed.define("legacy", "<devices>" + LibvirtBed.diskXml(image, "vda") + "</devices>");
      dryRun("vm adopt", daemon.uri() + "#legacy --pool p");
    }
    softly.assertAll();
    Set<String> all = new TreeSet<>();
    collect(WholeTree.root(), all);
    assertThat(tried).isEqualTo(all);
  }
}
