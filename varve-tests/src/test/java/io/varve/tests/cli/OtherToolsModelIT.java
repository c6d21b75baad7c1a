// SPDX-License-Identifier: Apache-2.0
package io.varve.tests.cli;

import static org.assertj.core.api.Assertions.assertThatCode;

import io.varve.testkit.Effort;
import io.varve.testkit.LibvirtDaemon;
import io.varve.testkit.Seed;
import io.varve.testkit.Shards;
import java.io.IOException;
import java.util.ArrayList;
import java.util.Collections;
import java.util.List;
import java.util.random.RandomGenerator;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

/// The life of a protected VM among other tools, which act in a random order.
///
/// The variation deals the tools out to the lives, so that each tool acts once in a run. In the
/// release tier, each life has all of them.
@Tag("libvirt")
@Shards(2)
class OtherToolsModelIT {
  private static final int LIVES = 4;

  @ParameterizedTest
  @CsvSource({"0,false", "1,true", "2,false", "3,true"})
  void theVmSurvivesEachTool(int life, boolean qemuAsRoot) throws IOException {
    Seed seed = Seed.forTest(getClass().getName() + Effort.variation());
    System.out.println(seed);
    List<OtherTool> all = new ArrayList<>(List.of(OtherTool.values()));
    Collections.shuffle(all, Effort.isExhaustive() ? seed.random(life) : seed.random());
    List<OtherTool> tools =
        all.stream()
            .filter(tool -> Effort.isExhaustive() || all.indexOf(tool) % LIVES == life)
            .toList();
    try (LibvirtDaemon daemon = qemuAsRoot ? LibvirtDaemon.startAsRoot() : LibvirtDaemon.start()) {
      live(daemon, tools, seed.random(LIVES + life));
    }
  }

  private static void live(LibvirtDaemon daemon, List<OtherTool> tools, RandomGenerator random)
      throws IOException {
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
