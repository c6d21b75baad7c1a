// SPDX-License-Identifier: Apache-2.0
package io.varve.tests.dist;

import static org.assertj.core.api.Assertions.assertThat;

import java.nio.file.Path;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/// Mirrors, firmware state, ssh, hooks, boot tests and restic under the installed units.
@Tag("package")
class ServiceUpkeepIT {
  @Test
  void protectsVmsAndDoesTheScheduledWork(@TempDir Path folder) throws Exception {
    String log =
        PackageHost.in(folder)
            .underSystemd("service-upkeep.sh", "nbdfuse", "virt-install", "swtpm", "restic");
    assertThat(log).endsWith("the service works\n");
  }
}
