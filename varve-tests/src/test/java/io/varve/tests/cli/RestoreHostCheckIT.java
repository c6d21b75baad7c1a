// SPDX-License-Identifier: Apache-2.0
package io.varve.tests.cli;

import static org.assertj.core.api.Assertions.assertThat;

import io.varve.testkit.LibvirtDaemon;
import io.varve.testkit.ScratchFileSystem;
import io.varve.testkit.VirtInstall;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.function.UnaryOperator;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;

/// Restores on a host that differs from the one that wrote the replica in the pool `vault`.
@Tag("libvirt")
class RestoreHostCheckIT {
  private static LibvirtDaemon libvirt;
  private LibvirtBed bed;

  @BeforeAll
  static void start() throws IOException {
    libvirt = LibvirtDaemon.startWithoutHook();
  }

  @AfterAll
  static void stop() throws IOException {
    libvirt.close();
  }

  @BeforeEach
  void createPools() throws IOException {
    bed = new LibvirtBed(libvirt);
    for (String pool : List.of("vault", "new")) {
      LibvirtDaemon.give(Files.createDirectory(bed.folder.resolve(pool)));
      ok("pool create " + pool + " " + bed.folder.resolve(pool));
    }
  }

  @AfterEach
  void removeDomains() throws IOException {
    bed.close();
  }

  private Cli.Result ok(String command) {
    return bed.cli.ok(command.split(" "));
  }

  private static String restore(String arguments) {
    return "vm restore vault/" + arguments + " --pool new --libvirt " + libvirt.uri();
  }

  private void assertRefused(String arguments, String... words) {
    for (String dryRun : List.of(" --dry-run", "")) {
      Cli.Result result = bed.cli.run((restore(arguments) + dryRun).split(" "));
      assertThat(result.code()).as(result.err()).isNotZero();
      assertThat(result.err()).contains(words);
    }
    assertThat(ok("disk list new -H").out()).isEmpty();
  }

  private void web(String devices) throws IOException {
    bed.define("web", "<devices>%s%s</devices>".formatted(bed.diskXml("web", "vda"), devices));
  }

  /// Defines a UEFI domain on an image, and lets libvirt create its variables.
  private void uefi(String name) throws IOException {
    String disk = LibvirtBed.diskXml(bed.image(name), "vda").replace("qcow2", "raw");
    VirtInstall.UEFI.define(libvirt, name, 32, "<devices>" + disk + "</devices>");
    bed.start(name);
    bed.virsh("destroy", name);
  }

  /// Gives a domain the definition of another host. libvirt does not validate those that it loads.
  private void edit(String name, UnaryOperator<String> edit) throws IOException {
    Path file = libvirt.images().resolveSibling("libvirt/qemu/" + name + ".xml");
    Files.writeString(file, edit.apply(bed.stored(name)));
    libvirt.restart();
  }

  private void replicate(String name) {
    ok(
        "vm protect %s#%s --leave-disks --pool p --keep 7d --to vault"
            .formatted(libvirt.uri(), name));
  }

  private void loseHost() throws IOException {
    bed.close();
    ok("vm remove web");
  }

  @Test
  void equivalentsAreUsedAndListed() throws IOException {
    uefi("web");
    String firmware =
        "<loader readonly='yes' type='pflash'>/usr/share/absent/CODE.fd</loader><nvram>%s</nvram>"
            .formatted(libvirt.variables("web"));
    edit(
        "web",
        xml ->
            xml.replaceFirst("machine='[^']*'", "machine='pc-q35-rhel9.4.0'")
                .replaceFirst("<emulator>[^<]*", "<emulator>/usr/libexec/absent-qemu")
                .replaceAll("(?s)<(loader|nvram|firmware)\\b([^>]*/>|.*?</\\1>)", "")
                .replaceFirst("<os[^>]*>", "<os>" + firmware)
                .replaceFirst("(?s)<cpu ([^>]*/>|.*?</cpu>)", "<cpu><model>Future</model></cpu>"));
    replicate("web");

    assertThat(ok(restore("web --as a --trust-definition --dry-run")).out())
        .contains(
            "would change machine type",
            "would change CPU model",
            "would change emulator",
            "would change loader");
    for (String arguments : List.of("trusted --trust-definition", "plain")) {
      assertThat(ok(restore("web --as " + arguments)).out()).contains("UEFI variables");
      String name = arguments.split(" ", 2)[0];
      assertThat(ok("vm define " + name + " --list").out()).contains("absent-qemu");
      bed.start(name);
    }
  }

  @Test
  void whatHasNoEquivalentIsRefusedBeforeTheCopy() throws IOException {
    uefi("web");
    uefi("odd");
    Files.write(libvirt.variables("web"), new byte[4096]);
    replicate("web");
    edit("odd", xml -> xml.replaceFirst("machine='[^']*'", "machine='pc-q35-'"));
    replicate("odd");

    assertRefused("odd --as a", "machine type", "--disks-only");
    assertRefused("web --as a", "uefi-vars", "--allow-damage");
    ok(restore("web --as a --allow-damage"));
    bed.start("a");
  }

  @Test
  void aMissingNetworkIsRefusedOnlyForAStart() throws IOException {
    web(
        """
        <interface type='network'><source network='office'/></interface>
        <interface type='bridge'><source bridge='br-absent'/></interface>
        """);
    ok("replica send vm:web vault");
    loseHost();

    assertRefused("web --start", "--network office=NEW --network br-absent=NEW");
    assertRefused("web --network ofice=lo", "ofice");
    assertThat(ok(restore("web --network office=lo")).err())
        .contains("br-absent")
        .doesNotContain("office");
    assertThat(bed.stored("web")).contains("<source bridge='lo'/>");
    assertThat(bed.cli.run("status", "--json").out()).contains("network-missing", "br-absent");
  }

  @Test
  void aVmThatHadAManagedSaveIsProtectedAfterwards() throws IOException {
    web("");
    bed.start("web");
    bed.virsh("managedsave", "web");
    ok("replica send vm:web vault");
    loseHost();

    ok(restore("web"));

    ok("disk write new/web 0 --pattern 0x11 --length 4K");
    assertThat(ok("replica send vm:web vault").out()).contains("sent 1");
  }

  @Test
  void disksThatDoNotFitTogetherAreRefusedBeforeTheCopy() throws IOException {
    web(bed.diskXml("data", "vdb"));
    for (String disk : List.of("web", "data")) {
      ok("disk write p/" + disk + " 0 --pattern 0x11 --length 8M");
    }
    ok("replica send vm:web vault");
    loseHost();
    ok("pool forget new --yes");
    try (ScratchFileSystem small = ScratchFileSystem.tmpfs(bed.folder, 14 << 20)) {
      ok("pool create new " + small.root().resolve("pool"));

      assertRefused("web", "needs 16 MiB", "--exclude");
    }
  }
}
