// SPDX-License-Identifier: Apache-2.0
package io.varve.cli.command;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatExceptionOfType;

import io.varve.cli.UsageException;
import java.nio.file.Path;
import org.junit.jupiter.api.Test;
import picocli.CommandLine;

class VmAddressTest {
  @Test
  void anOptionAndTheAddressThatARefusalPrintsAreTheSame() {
    assertThat(VmAddress.of(null, "/run/shop.qmp", null))
        .isEqualTo(VmAddress.of("qmp:/run/shop.qmp", null, null))
        .isEqualTo("qmp:/run/shop.qmp");
    assertThat(VmAddress.of(null, null, "web"))
        .isEqualTo(VmAddress.of("libvirt:web", null, null))
        .isEqualTo("libvirt:web");
  }

  @Test
  void aSocketIsFoundFromEveryFolder() {
    String here = "qmp:" + Path.of("shop.qmp").toAbsolutePath();
    assertThat(VmAddress.of(null, "shop.qmp", null)).isEqualTo(here);
    assertThat(VmAddress.of("qmp:./shop.qmp", null, null)).isEqualTo(here);
  }

  @Test
  void oneWayIsNeededAndNoMore() {
    assertThatExceptionOfType(UsageException.class)
        .isThrownBy(() -> VmAddress.of(null, null, null));
    assertThatExceptionOfType(UsageException.class)
        .isThrownBy(() -> VmAddress.of(null, "/run/shop.qmp", "shop"));
    assertThatExceptionOfType(UsageException.class)
        .isThrownBy(() -> VmAddress.of("/run/shop.qmp", null, null))
        .matches(e -> e.cure().contains("--qmp SOCKET"));
  }

  @Test
  void theHelpNamesEachKindOfAddress() {
    assertThat(new CommandLine(new VmGroup.Add()).getUsageMessage())
        .contains("qmp:", "libvirt:", "serve:");
  }
}
