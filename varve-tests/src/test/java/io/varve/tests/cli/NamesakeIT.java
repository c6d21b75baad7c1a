// SPDX-License-Identifier: Apache-2.0
package io.varve.tests.cli;

import static org.assertj.core.api.Assertions.assertThat;

import io.varve.testkit.LibvirtDaemon;
import io.varve.testkit.VirtInstall;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardCopyOption;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

/// The domain of a VM is undefined, and another one gets its name.
@Tag("libvirt")
class NamesakeIT {
  private static LibvirtDaemon daemon;
  private LibvirtBed bed;
  private Cli varve;

  @BeforeAll
  static void startLibvirt() throws IOException {
    daemon = LibvirtDaemon.startWithoutHook();
  }

  @AfterAll
  static void stopLibvirt() throws IOException {
    daemon.close();
  }

  @BeforeEach
  void open() throws IOException {
    bed = new LibvirtBed(daemon);
    varve = bed.cli;
  }

  @AfterEach
  void close() throws IOException {
    bed.close();
  }

  private String ok(String line) {
    Cli.Result result = varve.ok(line.split(" "));
    return result.out() + result.err();
  }

  /// Creates a file at the path that an installer always chooses.
  private Path newImage() throws IOException {
    Path empty = bed.folder.resolve("empty.qcow2");
    ok("disk create p/empty 8M");
    ok("disk export p/empty " + empty);
    ok("disk delete p/empty --yes");
    Path image =
        Files.move(empty, bed.folder.resolve("web.qcow2"), StandardCopyOption.REPLACE_EXISTING);
    LibvirtDaemon.give(image);
    return image;
  }

  private void install(VirtInstall machine, Path... disks) throws IOException {
    StringBuilder devices = new StringBuilder();
    for (int i = 0; i < disks.length; i++) {
      devices.append(LibvirtBed.diskXml(disks[i], "vd" + (char) ('a' + i)));
    }
    machine.define(daemon, "web", 32, "<devices>" + devices + "</devices>");
  }

  private void reinstall(VirtInstall machine, Path... disks) throws IOException {
    bed.virsh("undefine", "web", "--nvram");
    install(machine, disks);
  }

  private void adopt() throws IOException {
    install(VirtInstall.BIOS, newImage());
    ok("vm adopt " + daemon.uri() + "#web --pool p");
    ok("vm snapshot web@old");
  }

  private void assertNotUndefined() throws IOException {
    assertRefused("not registered");
    assertThat(varve.run("vm", "delete", "web-deleted", "--undefine", "--yes").err())
        .contains("Omit --undefine");
  }

  private void assertRefused(String reason) throws IOException {
    String before = bed.stored("web");
    assertThat(varve.run("vm", "delete", "web", "--undefine", "--yes").err()).contains(reason);
    assertThat(bed.stored("web")).isEqualTo(before);
  }

  @ParameterizedTest
  @ValueSource(booleans = {true, false})
  void aDomainOnTheFormerPathIsAnotherVm(boolean exists) throws IOException {
    adopt();
    Path image = newImage();
    if (!exists) {
      Files.delete(image);
    }
    reinstall(VirtInstall.BIOS, image);
    String before = bed.stored("web");

    varve.run("upkeep");
    assertNotUndefined();

    assertThat(ok("vm delete web-deleted --yes")).doesNotContain("undefine", "domain");
    assertThat(bed.stored("web")).isEqualTo(before);
    assertThat(ok("disk list p")).doesNotContain("web");
  }

  @Test
  void aDomainWithOnlyItsDataDiskIsAnotherVm() throws IOException {
    install(VirtInstall.BIOS, bed.disk("root"), bed.disk("data"));
    bed.add("web");
    ok("vm snapshot web@old");
    reinstall(VirtInstall.BIOS, newImage(), bed.file("data"));
    assertNotUndefined();
  }

  @Test
  void aDomainWithItsSystemDiskAsADataDiskIsAnotherVm() throws IOException {
    adopt();
    reinstall(VirtInstall.BIOS, newImage(), bed.file("web"));
    assertNotUndefined();
  }

  @Test
  void aDomainWithItsOnlyPoolDiskAtTheSameDeviceIsTheVm() throws IOException {
    Path outside = newImage();
    install(VirtInstall.BIOS, outside, bed.disk("data"));
    bed.add("web");
    ok("vm snapshot web@old --exclude vda");
    reinstall(VirtInstall.BIOS, outside, bed.file("data"));
    ok("vm delete web --undefine --yes");
    assertThat(bed.virsh("list", "--all", "--name")).isBlank();
  }

  @Test
  void aVmWithoutDisksHasNoSuccessor() throws IOException {
    install(VirtInstall.BIOS);
    bed.add("web");
    reinstall(VirtInstall.BIOS, newImage());
    assertRefused("means two VMs");
  }

  /// Version 0.4.0 stored the UUID of such a domain in the VM's record.
  @Test
  void aRecordedDomainWithoutAnyOfTheDisksIsNotUndefined() throws IOException {
    adopt();
    bed.store(bed.stored("web").replace(bed.file("web").toString(), newImage().toString()));
    assertRefused("Omit --undefine");
    assertThat(ok("vm delete web --yes")).contains("its definition stays", "p/web, which has left");
  }

  @Test
  void aRevertLeavesTheUefiVariablesOfTheOtherDomain() throws IOException {
    install(VirtInstall.UEFI, bed.disk("root"));
    bed.start("web");
    bed.virsh("destroy", "web");
    bed.add("web");
    ok("vm snapshot web@old");
    reinstall(VirtInstall.UEFI, newImage());
    Path variables = Files.writeString(daemon.variables("web"), "of the new domain");

    ok("vm revert web-deleted@old --yes");

    assertThat(variables).hasContent("of the new domain");
    ok("vm define web-deleted");
    assertThat(variables).hasContent("of the new domain");
    assertThat(daemon.variables("web-deleted")).isNotEmptyFile();
    assertThat(Files.mismatch(variables, daemon.variables("web-deleted"))).isNotNegative();
  }

  @Test
  void theVmReturnsOnceTheNameIsFree() throws IOException {
    adopt();
    reinstall(VirtInstall.BIOS, bed.folder.resolve("web.qcow2"));
    assertThat(varve.run("vm", "define", "web").err()).contains("is now 'web-deleted'");
    ok("vm define web-deleted");
    bed.virsh("undefine", "web");
    ok("vm rename web-deleted web");

    assertThat(bed.stored("web")).contains(bed.file("web").toString());
  }

  /// virt-manager deletes the active layer with the domain.
  @Test
  void aReinstalledVmIsAdoptedUnderItsName() throws IOException {
    adopt();
    Files.delete(bed.file("web"));
    reinstall(VirtInstall.BIOS, newImage());

    ok("vm adopt " + daemon.uri() + "#web --pool p");

    assertThat(ok("snapshot list p/web")).doesNotContain("@old");
    assertThat(ok("vm show web-deleted")).contains("@old");
    ok("vm revert web-deleted@old --yes");
    ok("vm define web-deleted");
    LibvirtDaemon.give(bed.file("web-deleted"));
    bed.start("web-deleted");
    bed.start("web");
  }

  @Test
  void theFirmwareSurvivesARenameAndADelete() throws IOException {
    install(VirtInstall.UEFI.withTpm(), bed.disk("web"));
    bed.add("web");
    bed.start("web");
    assertThat(varve.run("vm", "rename", "web", "shop").err()).contains("is running");
    bed.virsh("destroy", "web");
    ok("vm snapshot web@old");
    byte[] variables = Files.readAllBytes(daemon.variables("web"));
    variables[variables.length - 1] ^= 1;
    Files.write(daemon.variables("web"), variables);
    Path tpm = daemon.tpmState("web");
    byte[] keys = Files.readAllBytes(tpm);
    String identity = bed.virsh("domuuid web; domiflist web");

    ok("vm rename web shop");
    assertThat(daemon.variables("web")).doesNotExist();
    assertThat(ok("vm delete shop --yes")).contains("varve vm define shop");
    assertThat(bed.virsh("list", "--all", "--name")).isBlank();
    assertThat(tpm).doesNotExist();
    ok("vm define shop");

    assertThat(daemon.variables("shop")).hasBinaryContent(variables);
    assertThat(tpm).hasBinaryContent(keys);
    assertThat(bed.virsh("domuuid shop; domiflist shop")).isEqualTo(identity);
    ok("vm revert shop@old --yes");
    assertThat(daemon.variables("web")).doesNotExist();
    bed.start("shop");
  }

  @Test
  void aRenameMovesVariablesThatTheDefinitionNames() throws IOException {
    Path variables = Files.writeString(bed.image("web_VARS.fd"), "own");
    bed.define("web", "<devices>" + bed.diskXml("web", "vda") + "</devices>");
    String firmware =
        "<loader readonly='yes' type='pflash'>%s</loader><nvram>%s</nvram></os>"
            .formatted(bed.image("code.fd"), variables);
    bed.store(bed.stored("web").replace("</os>", firmware));
    ok("vm snapshot web@old");

    ok("vm rename web shop");
    bed.virsh("setmaxmem shop 64M --config");
    ok("vm revert shop@old --yes");

    Path moved = variables.resolveSibling("shop_VARS.fd");
    assertThat(moved).hasContent("own");
    assertThat(variables).doesNotExist();
    assertThat(bed.stored("shop")).contains(moved.toString());
  }

  @Test
  void aVmIsNotDeletedWhileAnotherDomainNeedsItsDisk() throws IOException {
    adopt();
    daemon.define("other", bed.file("web"));

    assertThat(varve.run("vm", "delete", "web", "--yes").err()).contains("other");

    assertThat(ok("snapshot list p/web")).contains("@old").doesNotContain("before-delete");
  }

  @Test
  void aDomainOnItsLayersIsTheVm() throws IOException {
    adopt();
    reinstall(VirtInstall.BIOS, bed.file("web"));
    ok("vm snapshot web@new");
    ok("vm delete web --undefine --yes");
    assertThat(bed.virsh("list", "--all", "--name")).isBlank();
  }
}
