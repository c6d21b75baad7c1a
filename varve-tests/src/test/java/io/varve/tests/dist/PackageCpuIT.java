// SPDX-License-Identifier: Apache-2.0
package io.varve.tests.dist;

import static org.assertj.core.api.Assertions.assertThat;
import static org.junit.jupiter.api.Assumptions.assumeTrue;

import java.nio.file.Path;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/// The installed package on an emulated CPU.
@Tag("package")
class PackageCpuIT {
  @TempDir static Path folder;

  private static PackageHost host;

  @BeforeAll
  static void install() throws Exception {
    host = PackageHost.in(folder);
    host.install();
  }

  /// Uses all three start-up caches and native libraries on the first x86-64 CPU, which has nothing
  /// beyond SSE2. The scripts that built the caches also rebuild them in a shared directory.
  @Test
  void runsOnTheOldestCpu() throws Exception {
    assumeTrue("amd64".equals(System.getProperty("os.arch")), "the package is not for x86-64");
    PackageHost.requireTool("qemu-x86_64");
    String script =
        """
        mkdir oldest && cd oldest && cp -al ../root/usr/lib/varve .
        java=varve/runtime/bin/java
        mv $java $java.real
        printf '#!/bin/sh\nexec qemu-x86_64 -cpu Opteron_G1,-pni "$0.real" "$@"\n' >$java
        chmod +x $java
        export PATH=$PWD/varve/bin:$PATH VARVE_HOME=$PWD/home
        # The JVM must fail if it cannot use a cache.
        export VARVE_JAVA_OPTS=-XX:AOTMode=on
        seq 100000 | head -c 64K >data
        varve pool create old "$PWD/pool"
        qemu-img convert -f raw -O qcow2 -c -o compression_type=zstd data data.qcow2
        qemu-img compare data data.qcow2
        """;
    assertThat(host.run(script, false)).endsWith("Images are identical.\n");
  }
}
