// SPDX-License-Identifier: Apache-2.0
package io.varve.cli.selftest;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.varve.engine.RefusedException;
import java.io.IOException;
import org.junit.jupiter.api.Test;

class CapabilitiesTest {
  private static final String TCG = "<domain type='qemu'/>";
  private static final String KVM = TCG + "<domain type='kvm'/>";

  private static Capabilities host(String architecture, String... guests) throws IOException {
    return Capabilities.parse(
        "<capabilities><host><cpu><arch>%s</arch></cpu></host>%s</capabilities>"
            .formatted(architecture, String.join("", guests)));
  }

  private static String guest(String architecture, String domains) {
    return "<guest><os_type>hvm</os_type><arch name='%s'>%s</arch></guest>"
        .formatted(architecture, domains);
  }

  @Test
  void kvmIsTheDefaultIfPresent() throws IOException {
    Capabilities host = host("x86_64", guest("x86_64", KVM));

    assertThat(host.choose(null)).isEqualTo(Accelerator.KVM);
    assertThat(host.choose(Accelerator.TCG)).isEqualTo(Accelerator.TCG);
  }

  @Test
  void anotherArchitectureEmulatesTheGuestButNeverInPlaceOfARequestedKvm() throws IOException {
    Capabilities host = host("aarch64", guest("aarch64", KVM), guest("x86_64", TCG));

    assertThat(host.choose(null)).isEqualTo(Accelerator.TCG);
    assertThatThrownBy(() -> host.choose(Accelerator.KVM)).isInstanceOf(RefusedException.class);
  }

  @Test
  void aHostWithoutAnX86EmulatorIsRefused() throws IOException {
    Capabilities host = host("aarch64", guest("aarch64", KVM));

    assertThatThrownBy(() -> host.choose(null))
        .isInstanceOf(RefusedException.class)
        .hasMessageContaining("aarch64");
  }
}
