// SPDX-License-Identifier: Apache-2.0
package io.varve.vm.libvirt;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.varve.engine.vm.GivenDisk;
import io.varve.engine.vm.GuestMigration;
import io.varve.engine.vm.ServedDisk;
import java.nio.file.Path;
import java.util.List;
import java.util.Map;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

class VhostSettingsTest {
  private static final Path NBD = Path.of("/run/varve/nbd.sock");

  private static Definition domain(String elements, String ofFirstDisk) throws Exception {
    return Definition.parse(
        ("<domain>%s<devices><disk type='file' device='disk'><driver type='qcow2' cache='none'"
                + " queues='2'/><source file='/p/a'/>%s<target dev='vda' bus='virtio'/></disk><disk"
                + " type='file' device='disk'><driver type='qcow2'/><source file='/p/b'/><target"
                + " dev='vdb' bus='virtio'/></disk></devices></domain>")
            .formatted(elements, ofFirstDisk));
  }

  private static GivenDisk vhost(String name) {
    Path socket = Path.of("/run/varve/vhost/p/" + name + ".sock");
    return new GivenDisk("p/" + name, socket, List.of(Path.of("/p/" + name)));
  }

  private static boolean isShared(Definition domain) {
    return new SharedMemory(domain.root()).isEnabled();
  }

  @Test
  void theLastVhostDiskTakesTheSharedMemoryAlong() throws Exception {
    Definition domain = domain("", "<serial>S1</serial>");
    DefinedDisk a = domain.disks().getFirst();
    DefinedDisk b = domain.disks().getLast();
    assertThat(String.join(";", VhostSettings.losses(a))).contains("<serial>", "settings cache");

    a.takeFrom(vhost("a"));
    b.takeFrom(vhost("b"));
    assertThat(a.served()).contains(new ServedDisk("vda", "p/a", vhost("a").socket()));
    assertThat(Xml.text(a.element())).contains("queues").doesNotContain("S1", "cache");

    a.giveBack(Path.of("/p/a"));
    assertThat(Xml.text(a.element())).contains("S1", "cache=\"none\"").doesNotContain("snapshot");
    assertThat(isShared(domain)).isTrue();
    b.remove();
    assertThat(domain.xml()).doesNotContain("memoryBacking", "metadata");
  }

  @Test
  void aChangeOfProtocolRestoresWhatNbdCanHave() throws Exception {
    Definition domain = domain("", "<serial>S1</serial>");
    DefinedDisk disk = domain.disks().getFirst();
    GivenDisk nbd = new GivenDisk("p/a", NBD, List.of(Path.of("/p/a")));

    disk.takeFrom(nbd);
    domain.diskFor(vhost("a"), domain).takeFrom(vhost("a"));
    assertThat(Xml.text(disk.element())).contains("vhostuser").doesNotContain("nbd", "error_");
    domain.diskFor(nbd, domain).takeFrom(nbd);

    assertThat(Xml.text(disk.element())).contains("S1", "nbd.sock").doesNotContain("vhost");
    assertThat(isShared(domain)).isFalse();
  }

  @ParameterizedTest
  @CsvSource({
    "<memoryBacking><hugepages/></memoryBacking>, '', false",
    "<memoryBacking><access mode='shared'/></memoryBacking>, '', true",
    "'', <filesystem><driver type='virtiofs'/></filesystem>, true"
  })
  void otherMemorySettingsAreKept(String backing, String addedDevice, boolean staysShared)
      throws Exception {
    Definition before = domain(backing, "");
    before.disks().getFirst().takeFrom(vhost("a"));
    assertThat(isShared(before)).isTrue();
    assertThat(before.xml().contains("memfd")).isEqualTo(backing.isEmpty());
    Definition after =
        Definition.parse(before.xml().replace("</devices>", addedDevice + "</devices>"));

    after.disks().getFirst().giveBack(Path.of("/p/a"));

    assertThat(isShared(after)).isEqualTo(staysShared);
    assertThat(after.xml().contains("hugepages")).isEqualTo(backing.contains("hugepages"));
  }

  @ParameterizedTest
  @CsvSource({
    "'', <readonly/>, <readonly>",
    "'', <blockio logical_block_size='4096'/>, block size",
    "'', <target dev='sda' bus='scsi'/>, not a virtio disk",
    "<cpu><numa><cell memAccess='private'/></numa></cpu>, '', NUMA"
  })
  void whatTheGuestWouldNoticeIsRefused(String elements, String ofDisk, String reason)
      throws Exception {
    DefinedDisk disk = domain(elements, ofDisk).disks().getFirst();

    assertThatThrownBy(() -> disk.takeFrom(vhost("a"))).hasMessageContaining(reason);
  }

  @Test
  void aMigrationGivesTheTargetItsOwnSocket() throws Exception {
    Definition domain = domain("", "");
    domain.disks().getFirst().takeFrom(vhost("a"));
    Map<Path, Path> sockets = Map.of(NBD, Path.of("/there/nbd.sock"));

    DomainMigration.relocate(
        domain, new GuestMigration.Transfer(Path.of("/t"), "", Map.of(), sockets));

    assertThat(domain.xml()).contains("/there/vhost/p/a.sock").doesNotContain("/run/varve");
  }
}
