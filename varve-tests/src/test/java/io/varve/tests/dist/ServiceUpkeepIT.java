// SPDX-License-Identifier: Apache-2.0
package io.varve.tests.dist;

import static org.assertj.core.api.Assertions.assertThat;

import java.nio.file.Path;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/// Mirrors, backups, boot tests, hooks and restic in the installed `varve-upkeep.service`.
@Tag("package")
class ServiceUpkeepIT {
  @Test
  void doesTheScheduledWork(@TempDir Path folder) throws Exception {
    String log =
        PackageHost.in(folder)
            .underSystemd("service-upkeep.sh", "nbdfuse", "virt-install", "restic");
    assertThat(log).endsWith("the service works\n");
  }
}
