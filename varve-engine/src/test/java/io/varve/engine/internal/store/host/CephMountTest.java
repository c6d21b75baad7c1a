// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.store.host;

import static org.assertj.core.api.Assertions.assertThat;

import io.varve.ffi.internal.Mount;
import java.nio.file.Path;
import org.junit.jupiter.api.Test;

class CephMountTest {
  private static String server(String source, String options) {
    String line = "40 1 0:50 / /mnt rw shared:1 - ceph %s %s".formatted(source, options);
    return CephMount.metadataServer(Mount.find(line, Path.of("/mnt/pool")));
  }

  @Test
  void theFileSystemIsFoundInBothDeviceSyntaxes() {
    String device = "vm.host@3f6c1b1e-52a1-4c0e-9d55-0a1b2c3d4e5f.vm.disks=/a=b";
    assertThat(server(device, "rw,mon_addr=10.0.0.1:6789")).isEqualTo("mds.vm.disks:0");
    assertThat(server("10.0.0.1:6789:/", "rw,mds_namespace=vms")).isEqualTo("mds.vms:0");
    assertThat(server("10.0.0.1:6789:/", "rw")).isEqualTo("mds.0");
  }
}
