// SPDX-License-Identifier: Apache-2.0
package io.varve.vm.libvirt;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.varve.engine.vm.VmException;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

class DomainAddressTest {
  @Test
  void aNameIsADomainOfTheSystem() throws VmException {
    assertThat(DomainAddress.parse("web #1"))
        .isEqualTo(new DomainAddress("qemu:///system", "web #1"));
  }

  @Test
  void aUriNamesItsDomainBehindIt() throws VmException {
    assertThat(DomainAddress.parse("qemu:///session?socket=/run/x#web #1"))
        .isEqualTo(new DomainAddress("qemu:///session?socket=/run/x", "web #1"));
  }

  @ParameterizedTest
  @ValueSource(strings = {"shop", "qemu:///session#shop"})
  void isWrittenAsItIsRead(String where) throws VmException {
    assertThat(DomainAddress.parse(where)).hasToString(where);
  }

  @ParameterizedTest
  @ValueSource(strings = {"", "/run/shop.sock", "qemu:///session", "qemu:///session#"})
  void refusesWhatNamesNoDomain(String where) {
    assertThatThrownBy(() -> DomainAddress.parse(where))
        .isInstanceOfSatisfying(
            VmException.class, e -> assertThat(e.cure()).contains("qemu:///session#shop"));
  }

  /// The disks of such a VM are no files local libvirt.
  @ParameterizedTest
  @ValueSource(strings = {"qemu+ssh://far/system#shop", "qemu://far/system#shop", "xen:///#shop"})
  void refusesOtherHostsAndHypervisors(String where) {
    assertThatThrownBy(() -> DomainAddress.parse(where)).hasMessageContaining("local libvirt");
  }
}
