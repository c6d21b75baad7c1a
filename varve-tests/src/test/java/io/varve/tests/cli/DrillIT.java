// SPDX-License-Identifier: Apache-2.0
package io.varve.tests.cli;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.tuple;

import io.varve.api.protection.Status;
import io.varve.api.recovery.DrillOutcome;
import io.varve.api.recovery.DrillReport;
import io.varve.api.recovery.DrilledVm;
import io.varve.ops.json.ApiJson;
import io.varve.testkit.LibvirtDaemon;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.Callable;
import java.util.concurrent.TimeUnit;
import java.util.stream.Stream;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import tools.jackson.databind.node.ObjectNode;

/// Drills on the host that still has its VMs, whose BIOS stands for a guest.
@Tag("libvirt")
class DrillIT {
  private static LibvirtDaemon libvirt;
  private static LibvirtBed bed;
  private static String before;

  @BeforeAll
  static void protectHost() throws IOException {
    libvirt = LibvirtDaemon.start();
    bed = new LibvirtBed(libvirt);
    LibvirtDaemon.give(Files.createDirectory(bed.folder.resolve("scratch")));
    ok("pool create scratch " + bed.folder.resolve("scratch"));
    ok("pool create vault " + bed.folder.resolve("vault"));
    Path password = Files.writeString(bed.folder.resolve("password"), "secret");
    ok("repo add offsite %s --password-file %s".formatted(bed.folder.resolve("repo"), password));
    for (String vm : List.of("app", "db", "mute")) {
      bed.define(
          vm,
          """
          <os><bios useserial='%s'/></os>
          <devices>
            %s<serial type='pty'/>
            <interface type='bridge'><source bridge='lo'/><rom enabled='no'/></interface>
          </devices>
          """
              .formatted(vm.equals("mute") ? "no" : "yes", bed.diskXml(vm, "vda")));
      ok(
          "vm protect %s --keep 7d --to %s"
              .formatted(vm, vm.equals("mute") ? "vault" : "vault --to repo::offsite"));
    }
    before = state();
  }

  @AfterAll
  static void stop() throws IOException {
    libvirt.close();
  }

  private static Cli.Result ok(String command) {
    return bed.cli.ok(command.split(" "));
  }

  private static <T> T read(Cli.Result run, Class<T> type) {
    ObjectNode json = (ObjectNode) ApiJson.mapper().readTree(run.out());
    return ApiJson.mapper().treeToValue(json.without(ApiJson.WARNINGS), type);
  }

  private static void await(Callable<Boolean> condition) throws Exception {
    for (int i = 0; !condition.call(); i++) {
      assertThat(i).as("attempts").isLessThan(480);
      TimeUnit.MILLISECONDS.sleep(500);
    }
  }

  private static String drill(String source, String options) {
    return "vm restore %s --all --drill --pool scratch --pattern SeaBIOS --libvirt %s %s"
        .formatted(source, libvirt.uri(), options)
        .strip();
  }

  /// The disks, the domains, the networks, and the files of both sources.
  private static String state() throws IOException {
    StringBuilder text =
        new StringBuilder(ok("disk list scratch -H").out().replaceAll("\\t.*", ""));
    text.append(bed.virsh("list", "--all")).append(bed.virsh("net-list", "--all"));
    for (String source : List.of("vault", "repo")) {
      try (Stream<Path> files = Files.walk(bed.folder.resolve(source))) {
        for (Path file : files.filter(Files::isRegularFile).sorted().toList()) {
          text.append(file).append(' ').append(Files.getLastModifiedTime(file)).append('\n');
        }
      }
    }
    return text.toString();
  }

  @Test
  void reportsEachVmAndLeavesNothing() throws IOException {
    Cli.Result run = bed.cli.run(drill("vault", "--memory 64M --timeout 15s --json").split(" "));

    assertThat(run.code()).as(run.err()).isEqualTo(1);
    DrillReport report = read(run, DrillReport.class);
    assertThat(report.vms())
        .extracting(DrilledVm::name, DrilledVm::outcome, DrilledVm::batch)
        .as("%s", report)
        .containsExactly(
            tuple("app", DrillOutcome.BOOTED, 1),
            tuple("db", DrillOutcome.BOOTED, 1),
            tuple("mute", DrillOutcome.NOT_BOOTED, 2));
    assertThat(report.vms().getFirst().restoreMicros()).isPositive();
    assertThat(state()).isEqualTo(before);
    assertThat(read(bed.cli.run("status", "--json"), Status.class).drill())
        .isEqualTo(report.summary());
  }

  @Test
  void aGuestThatExceedsTheMemoryIsNotStarted() throws IOException {
    Cli.Result run = bed.cli.run(drill("repo::offsite", "--except db --memory 16M").split(" "));

    assertThat(run.code()).isEqualTo(1);
    assertThat(run.out()).contains("not-booted", "--memory", "skipped db");
    assertThat(state()).isEqualTo(before);
  }

  @Test
  void aGuestThatCannotSignalItsBootIsNotTested() {
    bed.cli.run(drill("repo::offsite", "--memory 16M").split(" "));
    ok(drill("repo::offsite", "--except db"));
    Cli.Result run =
        bed.cli.run(
            drill("repo::offsite", "--except db --timeout 1s")
                .replace(" --pattern SeaBIOS", "")
                .split(" "));
    assertThat(run.code()).isEqualTo(1);
    assertThat(run.out()).contains("not-tested");
    assertThat(bed.cli.run("status").out())
        .contains(
            "! destination repo::offsite: the last drill failed for db, and could not test app");
    ok(drill("repo::offsite", "--accept"));
    assertThat(bed.cli.run("status").out())
        .contains("(accepted)")
        .doesNotContain("! destination repo::offsite");
    bed.cli.run(
        drill("repo::offsite", "--except db --timeout 1s")
            .replace(" --pattern SeaBIOS", "")
            .split(" "));
    assertThat(bed.cli.run("status").out())
        .contains("note: destination repo::offsite: the last drill could not test app");
  }

  @Test
  void theSourceIsNoPlaceForTheDisks() {
    assertThat(
            bed.cli
                .run(drill("vault", "").replace("--pool scratch", "--pool vault").split(" "))
                .code())
        .isEqualTo(2);
  }

  @Test
  void theNextDrillCleansUpAfterAKill() throws Exception {
    List<String> command = new ArrayList<>(KillCliIT.program());
    command.addAll(List.of(drill("vault", "--except app --except db").split(" ")));
    command.addAll(List.of("--home", bed.folder + "/home"));
    Process killed = new ProcessBuilder(command).inheritIO().start();
    try {
      await(() -> !killed.isAlive() || bed.virsh("list", "--name").contains("varve-verify"));
    } finally {
      killed.destroyForcibly().waitFor();
    }
    await(() -> !bed.virsh("list", "--name").contains("varve-verify"));
    assertThat(state()).isNotEqualTo(before);

    assertThat(ok(drill("repo::offsite", "--except db")).out()).contains("1 of 1 VM passed");

    assertThat(state()).isEqualTo(before);
    assertThat(bed.cli.run("status").out()).contains("last drill: repo::offsite");
  }
}
