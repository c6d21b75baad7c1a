// SPDX-License-Identifier: Apache-2.0
package io.varve.tests.dist;

import static org.assertj.core.api.Assertions.assertThat;

import java.nio.file.Path;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/// A libvirt VM's backup and recovery, through the installed `varve-serve.service`.
@Tag("package")
class ServiceRecoveryIT {
  @Test
  void snapshotsBacksUpDrillsAndRestoresAVm(@TempDir Path folder) throws Exception {
    String log =
        PackageHost.in(folder).underSystemd("service-recovery.sh", "nbdfuse", "virt-install");
    assertThat(log).endsWith("the service works\n");
  }
}
