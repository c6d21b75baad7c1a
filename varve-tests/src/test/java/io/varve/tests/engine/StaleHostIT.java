// SPDX-License-Identifier: Apache-2.0
package io.varve.tests.engine;

import static org.assertj.core.api.Assertions.assertThat;

import io.varve.testkit.ThreeHosts;
import io.varve.tests.Checkout;
import java.io.BufferedReader;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Arrays;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;

/// A sample of `StaleWriterTest` on CephFS. Host 1 is evicted while several operations are
/// suspended, and has mounted the file system again when they resume, so that nothing but Varve
/// stops their renames and their new descriptors.
@Tag("cluster")
class StaleHostIT {
  @TempDir Path folder;

  private static String[] program(String role) {
    return ThreeHosts.java(StaleHost.class, role);
  }

  @Test
  @Timeout(value = 600, threadMode = Timeout.ThreadMode.SEPARATE_THREAD)
  void operationsThatResumeAfterAnEvictionLoseNothing() throws IOException {
    try (ThreeHosts hosts = ThreeHosts.start(Checkout.root(), folder, ThreeHosts.Store.CEPH)) {
      Path errors = folder.resolve("errors");
      Process stale =
          new ProcessBuilder(hosts.command(1, program("operate")))
              .redirectError(errors.toFile())
              .start();
      BufferedReader output = stale.inputReader();
      assertThat(output.readLine()).as(Files.readString(errors)).isEqualTo(StaleHost.SUSPENDED);

      hosts.evict(1);
      hosts.run(2, program("take-over")).ok();
      hosts.readmit(1);
      stale.getOutputStream().close();

      assertThat(output.lines().toList())
          .as(Files.readString(errors))
          .isEqualTo(
              Arrays.stream(StaleHost.Case.values()).map(each -> each + " LOCK_LOST").toList());
      hosts.run(3, program("verify")).ok();
      String check = "for f in \"$0\"/*/layers/*; do qemu-img check -q \"$f\" || exit; done";
      hosts.run(3, "sh", "-c", check, ThreeHosts.MOUNT.toString()).ok();
    }
  }
}
