// SPDX-License-Identifier: Apache-2.0
package io.varve.tests.dist;

import static org.assertj.core.api.Assertions.assertThat;

import io.varve.testkit.LoopDevice;
import java.nio.file.Path;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/// In a container that boots systemd: the maintainer scripts, the timer, and what the commands need
/// under the restrictions of the units (ssh, block devices, another user's QEMU).
@Tag("package")
class PackageUnitsIT {
  @Test
  void unitsAllowWhatTheirCommandsNeed(@TempDir Path folder) throws Exception {
    PackageHost host = PackageHost.in(folder);
    try (LoopDevice device = LoopDevice.require(folder.resolve("lun"), 16 << 20)) {
      host.run(
          "printf '%%d %%d' $(stat -c '0x%%t 0x%%T' %s) >device".formatted(device.path()), true);
      assertThat(host.underSystemd("units.sh")).endsWith("the units work\n");
    }
  }
}
