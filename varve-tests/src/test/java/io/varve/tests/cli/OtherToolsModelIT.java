// SPDX-License-Identifier: Apache-2.0
package io.varve.tests.cli;

import static org.assertj.core.api.Assertions.assertThatCode;

import io.varve.testkit.LibvirtDaemon;
import io.varve.testkit.SeededTest;
import java.io.IOException;
import java.util.ArrayList;
import java.util.Collections;
import java.util.List;
import java.util.random.RandomGenerator;
import org.junit.jupiter.api.Tag;

/// The life of a protected VM among other tools, which act in a random order.
@Tag("libvirt")
class OtherToolsModelIT {
  @SeededTest(1)
  void withQemuAsItsOwnUser(RandomGenerator random) throws IOException {
    try (LibvirtDaemon daemon = LibvirtDaemon.start()) {
      live(daemon, random);
    }
  }

  @SeededTest(1)
  void withQemuAsRoot(RandomGenerator random) throws IOException {
    try (LibvirtDaemon daemon = LibvirtDaemon.startAsRoot()) {
      live(daemon, random);
    }
  }

  private static void live(LibvirtDaemon daemon, RandomGenerator random) throws IOException {
    List<OtherTool> tools = new ArrayList<>(List.of(OtherTool.values()));
    Collections.shuffle(tools, random);
    List<String> history = new ArrayList<>();
    try (OtherToolsBed bed = new OtherToolsBed(daemon, "qcow2", "vda")) {
      for (OtherTool tool : tools) {
        boolean running = random.nextBoolean();
        history.add(tool + (running ? " running" : " off"));
        assertThatCode(() -> tool.verify(bed, running))
            .as("%s", history)
            .doesNotThrowAnyException();
        if (bed.snapshots.size() > 3) {
          bed.deleteSnapshots();
        }
      }
    }
  }
}
