// SPDX-License-Identifier: Apache-2.0
package io.varve.tests.cli;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.varve.api.Channel;
import io.varve.api.Observer;
import io.varve.api.recovery.RestoreOperations;
import io.varve.api.recovery.RestoreVm;
import io.varve.catalog.SqliteCatalog;
import io.varve.engine.EngineConfig;
import io.varve.engine.StepHook;
import io.varve.engine.Varve;
import io.varve.ops.auth.Caller;
import io.varve.ops.cluster.Membership;
import io.varve.ops.dispatch.Dispatcher;
import io.varve.testkit.LibvirtDaemon;
import io.varve.testkit.ToolRun;
import io.varve.testkit.VirtInstall;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.InstantSource;
import java.util.List;
import java.util.Map;
import java.util.stream.Stream;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;

/// `vm restore --replace` on a UEFI domain with two disks, as libvirt and QEMU see it.
@Tag("libvirt")
class ReplaceIT {
  private LibvirtBed bed;
  private Cli varve;

  @Test
  void oneCommandBringsALostVmBack() throws IOException {
    try (LibvirtDaemon libvirt = LibvirtDaemon.start();
        LibvirtBed opened = new LibvirtBed(libvirt)) {
      bed = opened;
      varve = bed.cli;
      LibvirtDaemon.give(bed.folder.resolve("pool/layers"));
      bed.define(
          VirtInstall.UEFI,
          "web",
          "<devices>%s%s<interface type='user'><model type='virtio'/><rom enabled='no'/></interface></devices>"
              .formatted(bed.diskXml("web", "vda"), bed.diskXml("data", "vdb")));
      write(1);
      bed.start("web");
      Path variables =
          Path.of(bed.virsh("dumpxml", "web").replaceFirst("(?s).*>([^<]+)</nvram>.*", "$1"));
      protect();
      assertThat(varve.run("vm", "restore", "vault/web", "--replace", "--yes").err())
          .contains("is running");
      bed.virsh("destroy", "web");
      assertThat(varve.run("vm", "restore", "vault/web", "--replace").err()).contains("--yes");
      assertThat(varve.run("vm", "restore", "repo::offsite/web", "--pool", "p").err())
          .contains("--replace")
          .doesNotContain("--failback");
      String identity = identity();
      byte[] saved = Files.readAllBytes(variables);

      bed.store(
          bed.stored("web")
              .replace("32768", "49152")
              .replaceFirst("<driver ", "$0error_policy='report' "));
      String settings = bed.settings("web");
      write(2);
      interruptLiveRestore();
      bed.virsh("destroy", "web");
      varve.ok("vm", "restore", "--abort", "web", "--yes");
      assertThat(bed.settings("web")).isEqualTo(settings);
      interruptLiveRestore();
      replaceLive("vault/web");
      assertThat(varve.ok("disk", "read", "p/web", "1M", "128K").bytes()).containsOnly(9);
      assertThat(varve.ok("disk", "read", "p/web@before-restore", "0", "1").bytes())
          .containsOnly(2);
      assertThat(bed.settings("web")).isEqualTo(settings);
      loseFiles();
      varve.ok("vm", "restore", "vault/web", "--replace", "--start", "--yes");
      assertRunsAndStop();

      assertThat(bed.settings("web")).isEqualTo(settings);

      loseFiles();
      bed.virsh("undefine", "web", "--nvram");
      replaceLive("repo::offsite/web");
      assertThat(bed.stored("web")).doesNotContain("error_policy='stop'");
      loseFiles();
      bed.virsh("undefine", "web", "--nvram");
      varve.ok("vm", "restore", "vault/web@first", "--replace", "--trust-definition", "--yes");
      assertThat(identity()).isEqualTo(identity);
      assertThat(variables).hasBinaryContent(saved);

      loseFiles();
      varve.ok("vm", "delete", "web", "--undefine", "--yes");
      assertThat(varve.ok("disk", "list", "p").out()).doesNotContain("web");
    }
  }

  @Test
  void customFirmwareAndAnExcludedDiskSurvive() throws IOException {
    try (LibvirtDaemon libvirt = LibvirtDaemon.start();
        LibvirtBed opened = new LibvirtBed(libvirt)) {
      bed = opened;
      varve = bed.cli;
      Path variables = Files.writeString(bed.image("custom.fd"), "saved");
      defineWithCustomFirmware(variables);
      Path tpm = libvirt.tpmState("web");
      Files.createDirectories(tpm.getParent());
      Files.writeString(tpm, "saved");
      varve.ok("pool", "create", "vault", bed.folder + "/vault");
      varve.ok(
          "vm", "protect", "web", "--keep", "7d", "--to", "vault", "--exclude", "vdb", "--yes");
      String settings = bed.settings("web");
      varve.ok("vm", "restore", "vault/web", "--replace", "--yes");
      assertThat(bed.settings("web")).isEqualTo(settings);

      Files.writeString(variables, "newer");
      undefine();
      varve.ok("vm", "define", "web");
      assertThat(bed.settings("web")).isEqualTo(settings);

      Files.delete(tpm);
      bed.store(bed.stored("web").replaceFirst("type='qcow2'", "type='raw'"));
      assertThat(varve.ok("vm", "define", "web").out()).contains("as of @", "driver type qcow2");
      assertThat(tpm).hasContent("saved");
      assertThat(variables).hasContent("newer");
      Path foreign = bed.image("foreign");
      bed.store(bed.stored("web").replace(bed.file("p/web").toString(), foreign.toString()));
      varve.ok("vm", "define", "web");
      assertThat(bed.settings("web")).isEqualTo(settings);
      assertThat(foreign).exists();

      Files.writeString(tpm, "newer");
      String namesake =
          bed.stored("web").replaceAll("(?s)<uuid>.*</uuid>|<devices>.*</devices>", "");
      undefine();
      bed.store(namesake);
      assertThat(varve.run("vm", "restore", "vault/web", "--replace", "--yes").err())
          .contains("domrename", "NAME_VARS");
      bed.virsh("domrename web other");
      for (String command : List.of("vm restore vault/web --replace --yes", "vm define web")) {
        assertThat(varve.run(command.split(" ")).err())
            .contains("domain 'other' uses " + variables);
        assertThat(variables).hasContent("newer");
      }
      bed.store(bed.stored("other").replace(variables.toString(), variables + ".other"));
      varve.ok("vm", "restore", "vault/web", "--replace", "--yes");
      assertThat(bed.settings("web")).isEqualTo(settings);
      assertThat(variables).hasContent("saved");
      assertThat(tpm).hasContent("saved");
      assertThat(bed.folder.resolve("pool/set-aside/web-" + tpm.getFileName())).hasContent("newer");

      undefine();
      try (Stream<Path> files = Files.walk(bed.folder.resolve("pool"))) {
        for (Path file : files.filter(each -> each.endsWith("definition")).toList()) {
          Files.delete(file);
        }
      }
      assertThat(
              varve
                  .run("vm", "restore", "vault/web", "--replace", "--exclude", "vdb", "--yes")
                  .err())
          .contains("could not use uefi-vars", "--trust-definition");
      varve.ok("vm", "restore", "vault/web", "--replace", "--trust-definition", "--yes");
      assertThat(bed.settings("web")).isEqualTo(settings);
    }
  }

  /// No descriptor names its loader, and `vdb` is outside the pools.
  private void defineWithCustomFirmware(Path variables) throws IOException {
    bed.store(
        """
        <domain type='qemu'>
          <name>web</name><memory>32768</memory><features><acpi/></features>
          <os>
            <type arch='x86_64'>hvm</type>
            <loader readonly='yes' type='pflash'>%s</loader><nvram>%s</nvram>
          </os>
          <devices>%s%s<tpm model='tpm-tis'><backend type='emulator' version='2.0'/></tpm></devices>
        </domain>
        """
            .formatted(
                bed.image("code.fd"),
                variables,
                bed.diskXml("web", "vda"),
                LibvirtBed.diskXml(bed.image("outside"), "vdb").replace("'qcow2'", "'raw'")));
    bed.add("web");
  }

  private void undefine() throws IOException {
    bed.virsh("undefine", "web", "--keep-nvram", "--keep-tpm");
  }

  private void protect() throws IOException {
    Path password =
        Files.writeString(
            Files.createTempFile(bed.folder, "password", ""), "correct-horse-battery");
    varve.ok(
        "repo", "add", "offsite", bed.folder + "/repo", "--password-file", password.toString());
    varve.ok("pool", "create", "vault", bed.folder + "/vault");
    varve.ok(
        "vm", "protect", "web", "--keep", "7d", "--to", "vault", "--to", "repo::offsite", "--yes");
    varve.ok("vm", "snapshot", "web@first");
    varve.ok("upkeep");
  }

  private String identity() throws IOException {
    return bed.virsh("domuuid", "web") + bed.virsh("domiflist", "web");
  }

  private void write(int value) {
    for (String disk : List.of("p/web", "p/data")) {
      varve.ok("disk", "write", disk, "0", "--pattern", "0x0" + value, "--length", "64K");
    }
  }

  private void loseFiles() throws IOException {
    try (Stream<Path> files = Files.list(bed.folder.resolve("pool/layers"))) {
      for (Path file : files.toList()) {
        Files.delete(file);
      }
    }
  }

  /// Leaves the guest on its overlays, to which it has written.
  private void interruptLiveRestore() throws IOException {
    Path home = bed.folder.resolve("home");
    StepHook crash =
        (_, step) -> {
          if (step.equals("serving")) {
            throw new IllegalStateException("interrupted");
          }
        };
    try (Varve engine =
        Varve.open(EngineConfig.of(home, SqliteCatalog.ofHome(home)).withSteps(crash))) {
      Dispatcher dispatcher =
          new Dispatcher(
              new Dispatcher.Environment(
                  () -> engine, home, InstantSource.system(), Map.of(), Membership.NONE));
      RestoreVm request = RestoreVm.of("vault/web").live(true).replace(true).build();
      assertThatThrownBy(() ->
              dispatcher
                  .client(Caller.trusted("ann", Channel.COMMAND))
                  .call(RestoreOperations.RESTORE, request, Observer.NONE))
          .hasMessageContaining("interrupted");
    }
    bed.virsh(
        "qemu-monitor-command",
        "--hmp",
        "web",
        "qemu-io -d /machine/peripheral/virtio-disk0/virtio-backend \"write -f -P 9 1M 128k\"");
    assertThat(varve.run("vm", "snapshot", "web@no").err()).contains("--resume web");
    assertThat(varve.run("status").code()).isNotZero();
    varve.run("upkeep");
  }

  private void replaceLive(String source) throws IOException {
    varve.ok("vm", "restore", source, "--replace", "--live", "--trust-definition", "--yes");
    assertRunsAndStop();
  }

  private void assertRunsAndStop() throws IOException {
    assertThat(bed.virsh("domstate", "web")).startsWith("running");
    bed.virsh("suspend", "web");
    for (String disk : List.of("p/web", "p/data")) {
      String file = bed.file(disk).toString();
      assertThat(bed.virsh("domblklist", "web")).contains(file);
      ToolRun.of(List.of("qemu-io", "-r", "-U", "-c", "read -P 1 0 64k", file)).ok();
    }
    varve.ok("upkeep");
    varve.ok("status");
    varve.ok("doctor", "p");
    bed.virsh("destroy", "web");
  }
}
