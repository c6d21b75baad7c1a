// SPDX-License-Identifier: Apache-2.0
package io.varve.image.storage.internal;

import static org.assertj.core.api.Assertions.assertThat;

import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

class WholeFlushTest {
  @ParameterizedTest
  @CsvSource({
    "ext4, 0xef53, 6.1.0-28-amd64, true",
    "xfs, 0x58465342, 5.8, true",
    "btrfs, 0x9123683e, 7.0.1, true",
    "tmpfs, 0x01021994, 5.15.153.1-microsoft-standard-WSL2, true",
    "ext4 on RHEL 8, 0xef53, 4.18.0-553.el8_10.x86_64, false",
    "ext4 on gVisor, 0xef53, 4.4.0, false",
    "ext4 on a kernel without a version, 0xef53, unknown, false",
    "fuse and virtiofs, 0x65735546, 6.1.0, false",
    "overlayfs, 0x794c7630, 6.1.0, false",
    "nfs, 0x6969, 6.1.0, false",
    "cifs, 0xfe534d42, 6.1.0, false",
    "9p, 0x01021997, 6.1.0, false",
  })
  void worksWhereTheKernelFlushesAndTellsFailures(
      String name, String type, String kernel, boolean works) {
    assertThat(WholeFlush.worksFor(Long.decode(type), kernel)).as(name).isEqualTo(works);
  }
}
