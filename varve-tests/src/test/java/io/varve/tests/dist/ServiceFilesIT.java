// SPDX-License-Identifier: Apache-2.0
package io.varve.tests.dist;

import static org.assertj.core.api.Assertions.assertThat;

import java.nio.file.Path;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/// The installed `varve-serve.service` with its mount helper.
@Tag("package")
class ServiceFilesIT {
  @Test
  void readsEachKindOfFileSystemInAConfinedHelper(@TempDir Path folder) throws Exception {
    String log =
        PackageHost.in(folder)
            .underSystemd("service-files.sh", "nbdfuse", "ntfs-3g", "setfattr", "guestfish");
    assertThat(log).endsWith("the service works\n");
  }
}
