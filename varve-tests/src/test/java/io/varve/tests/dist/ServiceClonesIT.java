// SPDX-License-Identifier: Apache-2.0
package io.varve.tests.dist;

import static org.assertj.core.api.Assertions.assertThat;

import java.nio.file.Path;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/// libguestfs under the restrictions of the installed `varve-serve.service`.
@Tag("package")
class ServiceClonesIT {
  @Test
  void clonesAVmWithASeedAndSysprep(@TempDir Path folder) throws Exception {
    String log =
        PackageHost.in(folder)
            .underSystemd("service-clones.sh", "nbdfuse", "virt-install", "virt-sysprep");
    assertThat(log).endsWith("the service works\n");
  }
}
