// SPDX-License-Identifier: Apache-2.0
package io.varve.tests.dist;

import static org.assertj.core.api.Assertions.assertThat;

import java.nio.file.Path;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/// Mirrors, firmware state, ssh and the timer, through the installed `varve-serve.service`.
@Tag("package")
class ServiceMirrorsIT {
  @Test
  void protectsAVmAndRestoresItsOriginalImage(@TempDir Path folder) throws Exception {
    String log = PackageHost.in(folder).underSystemd("service-mirrors.sh", "virt-install", "swtpm");
    assertThat(log).endsWith("the service works\n");
  }
}
