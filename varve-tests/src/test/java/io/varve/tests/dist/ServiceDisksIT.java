// SPDX-License-Identifier: Apache-2.0
package io.varve.tests.dist;

import static org.assertj.core.api.Assertions.assertThat;

import java.nio.file.Path;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/// The disk of a running libvirt VM, through the installed `varve-serve.service`.
@Tag("package")
class ServiceDisksIT {
  @Test
  void movesServesAndReleasesADisk(@TempDir Path folder) throws Exception {
    String log = PackageHost.in(folder).underSystemd("service-disks.sh", "nbdfuse", "virt-install");
    assertThat(log).endsWith("the service works\n");
  }
}
