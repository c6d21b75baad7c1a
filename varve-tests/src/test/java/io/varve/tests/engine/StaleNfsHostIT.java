// SPDX-License-Identifier: Apache-2.0
package io.varve.tests.engine;

import static org.assertj.core.api.Assertions.assertThat;

import io.varve.testkit.ThreeHosts;
import io.varve.testkit.ToolRun;
import io.varve.tests.Checkout;
import java.io.BufferedReader;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.condition.EnabledIfSystemProperty;
import org.junit.jupiter.api.io.TempDir;

/// Host 1 loses its NFS lease while its operations are suspended. Its descriptors can lock again
/// when they resume.
@EnabledIfSystemProperty(named = "varve.store", matches = "nfs")
@Tag("cluster")
class StaleNfsHostIT {
  @TempDir Path folder;

  private static String[] program(String role) {
    return ThreeHosts.java(StalePositions.class, role);
  }

  /// The digest of each file, as the server has it. A client deletes its `.nfs` files when it
  /// closes them.
  private static List<String> files(ThreeHosts hosts) throws IOException {
    String list = "find /mnt/pool -type f ! -name '.nfs*' -exec cksum {} + | sort";
    return hosts.run(ThreeHosts.STORE, "sh", "-c", list).ok().out().lines().toList();
  }

  @Test
  void operationsThatResumeAfterTheLeaseChangeNoFile() throws IOException {
    try (ThreeHosts hosts = ThreeHosts.start(Checkout.root(), folder, ThreeHosts.Store.NFS)) {
      Path errors = folder.resolve("errors");
      Process stale =
          new ProcessBuilder(hosts.command(1, program("operate")))
              .redirectError(errors.toFile())
              .start();
      BufferedReader output = stale.inputReader();
      assertThat(output.readLine()).as(Files.readString(errors)).isEqualTo(StaleHost.SUSPENDED);

      hosts.evict(1);
      ToolRun.of(hosts.command(2, program("take-over")), Duration.ofMinutes(30)).ok();
      List<String> before = files(hosts);
      hosts.connect(1);
      stale.getOutputStream().close();

      List<String> outcomes = output.lines().toList();
      outcomes.forEach(System.out::println);
      assertThat(stale.onExit().join().exitValue()).as(Files.readString(errors)).isZero();
      assertThat(files(hosts)).isNotEmpty().containsExactlyElementsOf(before);
      // An operation that was suspended after its commit succeeds.
      assertThat(outcomes)
          .contains(
              "snapshot-0 LOCK_LOST",
              "revert-0 LOCK_LOST",
              "clone-0 LOCK_LOST",
              "merge-20 LOCK_LOST")
          .allMatch(outcome -> outcome.matches("\\S+ (LOCK_LOST|succeeded|.*has lost its lock.*)"));
    }
  }
}
