// SPDX-License-Identifier: Apache-2.0
package io.varve.vm.libvirt;

import static org.assertj.core.api.Assertions.assertThat;

import io.varve.ffi.libvirt.LibvirtException;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

class DomainSnapshotsTest {
  @ParameterizedTest
  @CsvSource({
    "9000000, rom, raw, internal, none",
    "9000000, pflash, qcow2, internal, libvirt 10.9",
    "10009000, pflash, raw, internal, not in a qcow2 file",
    "10009000, pflash, qcow2, internal, none",
    "10009000, rom, raw, no, disk vda",
  })
  void namesWhatLibvirtWouldRefuse(
      long version, String loader, String variables, String snapshot, String expected)
      throws LibvirtException {
    String xml =
        """
        <domain>
          <os><loader type='%s'/><nvram format='%s'/></os>
          <devices>
            <disk type='file' device='disk' snapshot='%s'><source file='/a'/><target dev='vda'/></disk>
          </devices>
        </domain>
        """
            .formatted(loader, variables, snapshot);

    assertThat(DomainSnapshots.obstacle(Definition.parse(xml), version).orElse("none"))
        .contains(expected);
  }
}
