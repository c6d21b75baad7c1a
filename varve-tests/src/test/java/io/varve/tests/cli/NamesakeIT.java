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
    String before = bed.stored("web");
    assertThat(varve.run("vm", "delete", "web", "--undefine", "--yes").err())
        .contains("Omit --undefine");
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

    assertThat(ok("vm delete web --yes")).doesNotContain("undefine");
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
    assertNotUndefined();
  }

  /// Version 0.4.0 stored the UUID of such a domain in the VM's record.
  @Test
  void aRecordedDomainWithoutAnyOfTheDisksIsNotUndefined() throws IOException {
    adopt();
    bed.store(bed.stored("web").replace(bed.file("web").toString(), newImage().toString()));
    assertNotUndefined();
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

    String output = ok("vm revert web@old --yes");

    assertThat(variables).hasContent("of the new domain");
    assertThat(output).contains("not restored");
  }

  @Test
  void theVmReturnsOnceTheNameIsFree() throws IOException {
    adopt();
    reinstall(VirtInstall.BIOS, bed.folder.resolve("web.qcow2"));
    assertThat(varve.run("vm", "define", "web").err()).contains("another domain has the name");
    bed.virsh("undefine", "web");
    ok("vm define web");
    assertThat(bed.stored("web")).contains(bed.file("web").toString());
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
