// SPDX-License-Identifier: Apache-2.0
package io.varve.vm.libvirt;

import static org.assertj.core.api.Assertions.assertThat;

import io.varve.ffi.libvirt.LibvirtException;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

class MachineTypesTest {
  private static final String MACHINES =
      """
      <arch>
        <machine deprecated='yes'>pc-q35-2.12</machine>
        <machine>pc-q35-7.2</machine>
        <machine>pc-q35-10.0</machine>
        <machine>pc-q35-6.0</machine>
        <machine canonical='pc-q35-10.0'>q35</machine>
        <machine>pc-i440fx-rhel7.6.0</machine>
        <machine canonical='pc-i440fx-rhel7.6.0'>pc</machine>
      </arch>
      """;

  @ParameterizedTest
  @CsvSource({
    "pc-q35-2.4, pc-q35-6.0",
    "pc-q35-7.1, pc-q35-7.2",
    "pc-q35-10.1, pc-q35-10.0",
    "pc-q35-rhel9.4.0, pc-q35-10.0",
    "pc-q35-noble, pc-q35-10.0",
    "pc-i440fx-7.2, pc-i440fx-rhel7.6.0",
    "pc-1.3, pc-i440fx-rhel7.6.0",
    "virt-9.0,",
    "microvm,"
  })
  void theNearestMemberOfTheFamilyIsTheEquivalent(String wanted, String expected)
      throws LibvirtException {
    MachineTypes types = new MachineTypes(Xml.children(Xml.parse(MACHINES).getDocumentElement()));

    assertThat(types.equivalent(wanted).orElse(null)).isEqualTo(expected);
  }
}
