// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.life;

import static org.assertj.core.api.Assertions.assertThat;
import static org.junit.jupiter.api.Assumptions.assumeTrue;

import io.varve.api.protection.ProtectVm;
import io.varve.api.protection.ProtectionOperations;
import io.varve.api.protection.ShowPolicy;
import io.varve.testkit.MemoryFolder;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/// Each transfer of an upkeep reads its VM's policy, so that must not read all other VMs.
class PolicyCostTest {
  private static final Path COUNTERS = Path.of("/proc/thread-self/io");
  private static final int OTHER_VMS = 10;

  @TempDir(factory = MemoryFolder.class)
  Path folder;

  private static long readCalls() throws IOException {
    return Long.parseLong(Files.readAllLines(COUNTERS).get(2).substring("syscr: ".length()));
  }

  /// The lowest of several, because loading classes and renewing cached rows read files too.
  private static long readCallsForPolicy(Host host) throws IOException {
    long lowest = Long.MAX_VALUE;
    for (int round = 0; round < 5; round++) {
      long before = readCalls();
      host.call(ProtectionOperations.SHOW_POLICY, new ShowPolicy("web"));
      lowest = Math.min(lowest, readCalls() - before);
    }
    return lowest;
  }

  @Test
  void aPolicyIsReadWithoutTheRecordsOfOtherVms() throws IOException {
    assumeTrue(Files.exists(COUNTERS), "the kernel counts no I/O");
    try (DriveBed bed = new DriveBed(folder)) {
      Guest.create(bed.host, "main", "web", "web", List.of("web"));
      bed.protect(ProtectVm.of("web").keep("3d"));
      long alone = readCallsForPolicy(bed.host);
      for (int i = 0; i < OTHER_VMS; i++) {
        Guest.create(bed.host, "main", "vm" + i, "vm" + i, List.of("vm" + i));
      }

      assertThat(readCallsForPolicy(bed.host)).isLessThan(alone + OTHER_VMS);
    }
  }
}
