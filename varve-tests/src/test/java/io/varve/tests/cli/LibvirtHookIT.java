// SPDX-License-Identifier: Apache-2.0
package io.varve.tests.cli;

import static org.assertj.core.api.Assertions.assertThat;

import io.varve.catalog.SqliteCatalog;
import io.varve.engine.EngineConfig;
import io.varve.engine.Varve;
import io.varve.engine.internal.store.host.LocalHost;
import io.varve.engine.model.DoctorReport;
import io.varve.engine.model.DoctorSpec;
import io.varve.engine.view.Internals;
import io.varve.testkit.LibvirtDaemon;
import io.varve.testkit.ToolRun;
import io.varve.testkit.VirtInstall;
import io.varve.tests.Checkout;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.UUID;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import tools.jackson.databind.JsonNode;

/// No VM starts on a frozen layer. QEMU runs as root here, so only the hook can stop it.
@Tag("interop")
@Tag("libvirt")
class LibvirtHookIT {
  private static LibvirtDaemon daemon;

  private LibvirtBed bed;
  private Cli cli;
  private Path frozen;

  @BeforeAll
  static void startDaemon() throws IOException {
    daemon = LibvirtDaemon.startAsRoot();
    System.setProperty("varve.libvirt.hooks", daemon.hooks().toString());
    System.setProperty("varve.hook", Checkout.root() + "/varve-dist/src/main/libvirt/varve");
  }

  @AfterAll
  static void stopDaemon() throws IOException {
    System.clearProperty("varve.libvirt.hooks");
    System.clearProperty("varve.hook");
    if (daemon != null) {
      daemon.close();
    }
  }

  @BeforeEach
  void freezeALayer() throws IOException {
    bed = new LibvirtBed(daemon);
    cli = bed.cli;
    frozen = bed.disk("web");
    cli.ok("snapshot", "create", "web@safe");
  }

  @AfterEach
  void removeDomains() throws IOException {
    bed.close();
  }

  /// Defines a domain without registering it.
  private void define(String vm, String disks) throws IOException {
    VirtInstall.BIOS.define(daemon, vm, 32, "<devices>" + disks + "</devices>");
  }

  private static String disk(Path file, String device, String elements) {
    return LibvirtBed.diskXml(file, device).replace("</disk>", elements + "</disk>");
  }

  private static void shell(String line) throws IOException {
    ToolRun.of(List.of("sh", "-c", line)).ok();
  }

  /// Runs the command that ends a cure.
  private static void follow(String cure) throws IOException {
    shell(cure.substring(cure.indexOf(": ") + 2));
  }

  private void assertRefused(String vm, Path layer) throws IOException {
    byte[] contents = Files.readAllBytes(layer);
    var attributes = Files.readAttributes(layer, "unix:uid,gid,mode");
    ToolRun start = daemon.virsh("start", vm, "--paused");
    assertThat(start.exit()).as("exit code of virsh start " + vm).isNotZero();
    assertThat(start.err()).contains("frozen layer " + layer, "varve doctor --fix");
    assertThat(layer).hasBinaryContent(contents);
    assertThat(Files.readAttributes(layer, "unix:uid,gid,mode")).isEqualTo(attributes);
  }

  @Test
  void refusesAFrozenLayerOfAnyModeAndNamesAFixThatWorks() throws IOException {
    define("web", disk(bed.disk("other"), "vda", "<readonly/>") + disk(frozen, "vdb", ""));
    for (String mode : List.of("444", "644", "440", "400")) {
      shell("chmod " + mode + " " + frozen);
      assertRefused("web", frozen);
    }
    bed.add("web");
    cli.ok("doctor", "--fix");
    bed.start("web");
  }

  @Test
  void refusesFilesOfDifferentAgesUntilTheAdministratorHasChosen() throws IOException {
    Path old = bed.file("web");
    define("web", disk(old, "vda", ""));
    bed.add("web");
    shell("cp -a %s %s/backup".formatted(old, bed.folder));
    cli.ok("vm", "snapshot", "web@later");
    shell("qemu-io -c 'write -P 2 0 4k' " + bed.file("web"));
    shell("cp -a %s/backup %s".formatted(bed.folder, old));

    assertThat(daemon.virsh("start", "web", "--paused").err()).contains("different ages");
    String choices = cli.run("pool", "rescan", "p", "--yes").err();
    assertThat(choices).contains("varve pool rescan p --set-aside\n");
    cli.ok("pool", "rescan", "p", "--set-aside", "--yes");
    cli.ok("doctor", "--fix");

    bed.start("web");
    assertThat(bed.file("web")).isEqualTo(old);
  }

  @Test
  void refusesLinksVolumesAndTransientDisks() throws IOException {
    Files.createSymbolicLink(bed.folder.resolve("a 'b' & <c>"), frozen);
    define("link", disk(bed.folder.resolve("a &apos;b&apos; &amp; &lt;c>"), "vda", ""));
    assertRefused("link", frozen);

    define("transient", disk(frozen, "vda", "<transient/>"));
    assertRefused("transient", frozen);

    bed.virsh("pool-create-as", "layers", "dir", "--target", frozen.getParent().toString());
    define(
        "volume",
        """
        <disk type='volume'>
          <driver name='qemu' type='qcow2'/><source pool='layers' volume='%s'/><target dev='vda'/>
        </disk>
        """
            .formatted(frozen.getFileName()));
    assertRefused("volume", frozen);
  }

  @Test
  void refusesARetiredLayerAlsoWithARewrittenOrDamagedHeader() throws IOException {
    cli.ok("clone", "fast", "web@safe", "clone");
    cli.ok("snapshot", "delete", "web@safe", "--yes");
    define("web", disk(frozen, "vda", ""));
    shell("chmod 600 %s && qemu-io -c 'write 0 4k' %1$s".formatted(frozen));
    assertRefused("web", frozen);
    shell("chmod 400 %s && truncate -s 80 %1$s".formatted(frozen));
    assertRefused("web", frozen);
  }

  @Test
  void refusesAnOutdatedManagedSaveAndKeepsIt() throws IOException {
    Path saved = bed.file("web");
    define("web", disk(saved, "vda", ""));
    bed.start("web");
    bed.virsh("managedsave", "web");
    // Without its record, the hook cannot follow the snapshot.
    shell("rm " + bed.folder + "/pool/saves/*");
    cli.ok("snapshot", "create", "web@later");
    assertRefused("web", saved);

    bed.add("web");
    cli.ok("doctor", "--fix");
    bed.virsh("start", "web");
    assertThat(bed.virsh("domstate", "web")).startsWith("paused");
  }

  @Test
  void startsWhatWritesToNoSnapshot() throws IOException {
    Path copy = Files.copy(frozen, bed.folder.resolve("copy.qcow2"));
    shell("chmod 400 " + bed.file("web"));
    define(
        "web",
        disk(bed.file("web"), "vda", "")
            + disk(frozen, "vdb", "<readonly/>")
            + disk(frozen, "vdc", "<transient shareBacking='yes'/>")
            + disk(copy, "vdd", "")
            + "<disk type='file' device='cdrom'><target dev='hda'/></disk>");
    byte[] contents = Files.readAllBytes(frozen);
    bed.start("web");
    assertThat(frozen).hasBinaryContent(contents);
  }

  @Test
  void doctorReportsAMissingOutdatedOrDisabledHookOnce() throws IOException {
    define("web", disk(bed.file("web"), "vda", ""));
    define("db", bed.diskXml("db", "vda"));
    bed.add("web");
    bed.add("db");
    for (String damage : List.of("rm ", "chmod -x ", "echo '#!/bin/sh' >")) {
      shell(damage + daemon.hooks().resolve("qemu.d/varve"));
      Cli.Result doctor = cli.run("doctor", "--json");
      assertThat(doctor.code()).as(damage).isEqualTo(4);
      JsonNode found = doctor.json().at("/pools/0/ailments");
      assertThat(found.findValuesAsString("kind")).containsExactly("libvirt-hook");
      follow(found.at("/0/cure").asString());
      cli.ok("doctor");
    }
  }

  @Test
  void doctorReportsAutostartOnlyWithASharedDisk() throws IOException {
    define("web", disk(bed.file("web"), "vda", ""));
    define(
        "served",
        """
        <disk type='network'>
          <source protocol='nbd' name='p/db'><host transport='unix' socket='%s'/></source>
          <target dev='vda'/>
        </disk>
        """
            .formatted(bed.folder.resolve("s/varve-nbd.sock")));
    define("local", disk(bed.image("local"), "vda", ""));
    bed.disk("db");
    for (String vm : List.of("web", "served", "local")) {
      bed.add(vm);
      bed.virsh("autostart", vm);
    }
    cli.ok("doctor");

    Path home = bed.folder.resolve("home");
    Files.createDirectories(home.resolve(LocalHost.CLUSTER_FILE).getParent());
    Files.writeString(home.resolve(LocalHost.CLUSTER_FILE), UUID.randomUUID().toString());
    try (Varve varve =
        Varve.open(EngineConfig.of(home, SqliteCatalog.open(home.resolve("catalog.db"))))) {
      Internals.of(varve).sharedPools().share("p", true);
      List<DoctorReport.Ailment> found = varve.upkeep().doctor("p", DoctorSpec.LOOK).ailments();
      assertThat(found)
          .extracting(DoctorReport.Ailment::kind)
          .containsExactly(DoctorReport.Kind.AUTOSTART, DoctorReport.Kind.AUTOSTART);
      for (DoctorReport.Ailment each : found) {
        follow(each.cure());
      }
      assertThat(varve.upkeep().doctor("p", DoctorSpec.LOOK).ailments()).isEmpty();
    }
  }
}
