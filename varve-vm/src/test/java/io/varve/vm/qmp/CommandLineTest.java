// SPDX-License-Identifier: Apache-2.0
package io.varve.vm.qmp;

import static org.assertj.core.api.Assertions.assertThat;

import java.util.List;
import org.junit.jupiter.api.Test;

class CommandLineTest {
  private static final String SAVED =
      "/usr/bin/qemu-system-x86_64 -M q35 -m 128 -append 'it'\\''s quiet' -qmp"
          + " unix:/run/a,server=on -drive if=virtio,file=/pool/1.qcow2,format=qcow2 -device"
          + " virtio-rng-pci -S";

  private static List<String> differences(String now, String version) {
    return CommandLine.parse(SAVED, "10.0.2").differences(CommandLine.parse(now, version));
  }

  private static List<String> differences(String part, String by, String version) {
    assertThat(SAVED).contains(part);
    return differences(SAVED.replace(part, by), version);
  }

  @Test
  void filesAndSocketsOfTheHostMayDiffer() {
    assertThat(differences("/pool/1.qcow2", "/pool/it,,is/2.qcow2", "10.0.3")).isEmpty();
    assertThat(differences("-S", "-incoming defer -qmp unix:/run/b", "10.0.2")).isEmpty();
    assertThat(differences("/usr/bin/", "", "10.0.2")).isEmpty();

    String node =
        "qemu -blockdev '{\"driver\":\"file\",\"filename\":\"/%s.qcow2\",\"node-name\":\"a\"}'";
    CommandLine one = CommandLine.parse(node.formatted("1"), "10.0.2");
    assertThat(one.differences(CommandLine.parse(node.formatted("2"), "10.0.2"))).isEmpty();
  }

  @Test
  void whatTheGuestSeesIsNamed() {
    assertThat(differences("-m 128", "-m 256", "10.0.2"))
        .containsExactly("-m 256 instead of -m 128");
    assertThat(differences(" -device virtio-rng-pci", "", "10.0.2"))
        .containsExactly("no -device virtio-rng-pci");
    assertThat(differences("-S", "-device nvme", "10.0.2"))
        .containsExactly("-device nvme in addition");
    assertThat(differences("it'\\''s quiet", "its quiet", "10.0.2"))
        .containsExactly("-append its quiet instead of -append it's quiet");
    assertThat(differences("x86_64", "i386", "10.0.2"))
        .containsExactly("qemu-system-i386 instead of qemu-system-x86_64");
    assertThat(differences("if=virtio", "if=scsi", "10.0.2"))
        .singleElement()
        .asString()
        .contains("if=scsi");
  }

  @Test
  void devicesHavePlacesByTheirOrder() {
    CommandLine one = CommandLine.parse("qemu -device a -device b -m 1 -smp 2", "10.0.2");
    CommandLine other = CommandLine.parse("qemu -smp 2 -m 1 -device b -device a", "10.0.2");
    assertThat(one.differences(other)).containsExactly("its devices in a different order");
  }

  /// A short name means another machine with each QEMU.
  @Test
  void aNewerQemuNeedsTheFullNameOfTheMachine() {
    assertThat(differences("", "", "10.1.0"))
        .containsExactly("-machine pc-q35-10.1 instead of pc-q35-10.0");
    assertThat(differences("-M q35", "-machine pc-q35-10.0", "10.1.0")).isEmpty();
    assertThat(differences("-M q35", "-machine pc-q35-10.0,accel=kvm", "10.1.0"))
        .containsExactly("-machine accel=kvm in addition");
  }
}
