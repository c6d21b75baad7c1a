// SPDX-License-Identifier: Apache-2.0
package io.varve.vm.libvirt;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.varve.engine.vm.VmException;
import io.varve.ffi.libvirt.LibvirtConnection;
import io.varve.image.storage.internal.Directories;
import io.varve.testkit.LibvirtDaemon;
import io.varve.testkit.QemuTools;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;

/// The requests that regenerate a profile. The test daemon runs without AppArmor, so the tests
/// supply the file of rules, and cannot observe its regeneration.
@Tag("interop")
@Tag("libvirt")
class AppArmorProfileIT {
  private static LibvirtDaemon daemon;
  private static int domains;

  private final String name = "vm" + domains++;
  private Domain domain;
  private AppArmorProfile profile;

  @BeforeAll
  static void startDaemon() throws IOException {
    daemon = LibvirtDaemon.start();
  }

  @AfterAll
  static void stopDaemon() throws IOException {
    if (daemon != null) {
      daemon.close();
    }
  }

  @BeforeEach
  void start() throws Exception {
    daemon.define(name, image("a"), image("b"));
    virsh("start --paused " + name);
    LibvirtConnection connection = LibvirtConnection.open(daemon.uri());
    domain = new Domain(name, DomainAddress.SYSTEM, connection, connection.domain(name));
    profile = new AppArmorProfile(domain, Files.createFile(file("rules")));
  }

  @AfterEach
  void stop() throws Exception {
    domain.calls().destroy();
    domain.calls().close();
    domain.connection().close();
  }

  private Path file(String suffix) {
    return daemon.images().resolve(name + "." + suffix);
  }

  private Path image(String suffix) throws IOException {
    QemuTools.require().create(file(suffix), 1 << 20, "cluster_size=64k");
    LibvirtDaemon.give(file(suffix));
    return file(suffix);
  }

  private static String virsh(String command) throws IOException {
    return daemon.virsh(command.split(" ")).ok().out();
  }

  private void assertRefused(String reason) {
    assertThatThrownBy(profile::regenerate)
        .isInstanceOf(VmException.class)
        .hasMessageContaining(reason);
  }

  @Test
  void onlyAConfinedDomainHasRules() throws Exception {
    String confined =
        "<domain><seclabel type='dynamic' model='apparmor' relabel='yes'>"
            + "<label>libvirt-1</label><imagelabel>libvirt-1</imagelabel></seclabel></domain>";
    assertThat(AppArmorProfile.rulesOf(Definition.parse(confined)))
        .contains(Path.of("/etc/apparmor.d/libvirt/libvirt-1.files"));
    assertThat(AppArmorProfile.rulesOf(Definition.parse(confined.replace("yes", "no")))).isEmpty();
    assertThat(AppArmorProfile.rulesOf(domain.now())).isEmpty();
  }

  @Test
  void theRejectedCopyLeavesNothingBehind() throws Exception {
    String before = domain.calls().xml(0);
    profile.regenerate();
    assertThat(domain.calls().xml(0)).isEqualTo(before);
    assertThat(virsh("qemu-monitor-command " + name + " query-named-block-nodes"))
        .doesNotContain("varve-apparmor");
    assertThat(Path.of("/tmp")).isDirectoryNotContaining("glob:**/varve-apparmor-*");
  }

  @Test
  void rulesThatRemainOrDidNotCompileAreReported() throws Exception {
    virsh("snapshot-create-as " + name + " --disk-only --no-metadata --diskspec vda,snapshot=no");
    Directories.setWritable(file("b"), false);
    Files.writeString(profile.rules(), "  \"%s\" rwk,\n".formatted(file("b")));
    assertRefused("did not regenerate");

    Files.delete(profile.rules());
    assertRefused("did not regenerate");
  }

  @Test
  void jobsOnAnotherDiskKeepTheirRules() throws Exception {
    virsh("blockcopy %s vdb %s --transient-job".formatted(name, file("copy")));
    assertRefused("vdb has a block job");
    domain.calls().endBlockJob("vdb", false);

    String backup =
        """
        <domainbackup mode='pull'><server transport='unix' socket='%s'/><disks>
        <disk name='vdb' type='file'><scratch file='%s'/></disk></disks></domainbackup>
        """
            .formatted(file("sock"), file("scratch"));
    virsh("backup-begin " + name + " " + Files.writeString(file("xml"), backup));
    assertRefused("backup");
    assertThat(virsh("backup-dumpxml " + name)).contains("scratch");
  }

  @Test
  void anotherToolsOverlayCanStillBeCommitted() throws Exception {
    virsh("snapshot-create-as " + name + " --disk-only --no-metadata --diskspec vda,snapshot=no");
    assertRefused("commit vdb");

    Files.writeString(profile.rules(), "  deny \"%s\" w,\n".formatted(file("b").toRealPath()));
    profile.regenerate();

    Files.writeString(profile.rules(), "");
    Directories.setWritable(file("b"), false);
    profile.regenerate();

    Files.delete(file("b"));
    profile.regenerate();
  }
}
