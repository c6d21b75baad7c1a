// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.life;

import static org.assertj.core.api.Assertions.assertThat;
import static org.junit.jupiter.api.Assumptions.assumeTrue;

import io.varve.api.Observer;
import io.varve.api.relocate.RelocateOperations;
import io.varve.engine.model.VmView;
import io.varve.testkit.MemoryFolder;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Map;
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
  private static long readCallsForPolicy(PolicyBed bed) throws IOException {
    VmView web = bed.ops.varve().vms().show("web");
    long lowest = Long.MAX_VALUE;
    for (int round = 0; round < 5; round++) {
      long before = readCalls();
      assertThat(bed.ops.context(Observer.NONE).hostSettings(web, "usb", true)).isNotNull();
      lowest = Math.min(lowest, readCalls() - before);
    }
    return lowest;
  }

  @Test
  void aPolicyIsReadWithoutTheRecordsOfOtherVms() throws IOException {
    assumeTrue(Files.exists(COUNTERS), "the kernel counts no I/O");
    try (PolicyBed bed = new PolicyBed(folder)) {
      bed.define("web");
      bed.protect(bed.address("web"), Map.of("keep", "3d", "pool", "main"));
      long alone = readCallsForPolicy(bed);
      for (int i = 0; i < OTHER_VMS; i++) {
        bed.define("vm" + i);
        bed.call(
            RelocateOperations.ADOPT_VM, Map.of("domain", bed.address("vm" + i), "pool", "main"));
      }

      assertThat(readCallsForPolicy(bed)).isLessThan(alone + OTHER_VMS);
    }
  }
}
