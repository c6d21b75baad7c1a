// SPDX-License-Identifier: Apache-2.0
package io.varve.cli.command;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatExceptionOfType;

import io.varve.cli.UsageException;
import java.nio.file.Path;
import org.junit.jupiter.api.Test;
import picocli.CommandLine;

class VmAddressTest {
  private static String address(String address, String qmp, String libvirt) {
    return VmAddress.of(
        address, qmp, libvirt, path -> path.toAbsolutePath().normalize().toString());
  }

  @Test
  void anOptionAndTheAddressThatARefusalPrintsAreTheSame() {
    assertThat(address(null, "/run/shop.qmp", null))
        .isEqualTo(address("qmp:/run/shop.qmp", null, null))
        .isEqualTo("qmp:/run/shop.qmp");
    assertThat(address(null, null, "web"))
        .isEqualTo(address("libvirt:web", null, null))
        .isEqualTo("libvirt:web");
  }

  @Test
  void aSocketIsFoundFromEveryFolder() {
    String here = "qmp:" + Path.of("shop.qmp").toAbsolutePath();
    assertThat(address(null, "shop.qmp", null)).isEqualTo(here);
    assertThat(address("qmp:./shop.qmp", null, null)).isEqualTo(here);
  }

  @Test
  void oneWayIsNeededAndNoMore() {
    assertThatExceptionOfType(UsageException.class).isThrownBy(() -> address(null, null, null));
    assertThatExceptionOfType(UsageException.class)
        .isThrownBy(() -> address(null, "/run/shop.qmp", "shop"));
  }

  @Test
  void theHelpNamesEachKindOfAddress() {
    assertThat(new CommandLine(new VmGroup.Add()).getUsageMessage())
        .contains("qmp:", "libvirt:", "serve:");
  }
}
