// SPDX-License-Identifier: Apache-2.0
package io.varve.vm.libvirt;

import static java.nio.charset.StandardCharsets.UTF_8;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import java.nio.ByteBuffer;
import java.nio.ByteOrder;
import java.nio.file.Files;
import java.nio.file.Path;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

class SavedImageTest {
  @TempDir Path folder;

  private static String domain(String emulator) {
    return "<domain><devices><emulator>" + emulator + "</emulator></devices></domain>";
  }

  private void check(String saved, String defined) throws Exception {
    byte[] xml = (domain(saved) + "\0<cookie/>\0").getBytes(UTF_8);
    ByteBuffer image = ByteBuffer.allocate(92 + xml.length).order(ByteOrder.nativeOrder());
    image.putInt(16, 2).putInt(20, xml.length).put(92, xml);
    SavedImage.requireKnownEmulator(
        Files.write(folder.resolve("memory"), image.array()), Definition.parse(domain(defined)));
  }

  @Test
  void theEmulatorMustBeTheDomainsOrAnInstalledQemu() throws Exception {
    check("/opt/qemu", "/opt/qemu");
    check("/usr/bin/kvm", "/usr/bin/qemu-system-x86_64");
    assertThatThrownBy(() -> check("/opt/qemu", "/usr/bin/kvm")).hasMessageContaining("/opt/qemu");
  }
}
