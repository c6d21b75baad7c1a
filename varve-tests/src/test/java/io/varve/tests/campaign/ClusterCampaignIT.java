// SPDX-License-Identifier: Apache-2.0
package io.varve.tests.campaign;

import io.varve.testkit.Seed;
import java.io.IOException;
import java.nio.file.Path;
import java.time.Duration;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/// A cluster on a real store, from its set-up by the guide through a seeded sequence of faults.
///
/// The variation selects a third of the faults. `-Dvarve.iterations=MINUTES` repeats all of them
/// for that long, with the guide's guest taking part. `docs/internals/takeover.md` lists the other
/// options. A failure keeps the history, and the servers' logs and thread dumps.
@Tag("cluster")
class ClusterCampaignIT {
  @TempDir Path folder;

  @Test
  void nothingAcknowledgedIsLostAndNoDiskHasTwoWriters() throws IOException {
    String minutes = System.getProperty("varve.iterations", "");
    Duration duration = Duration.ofMinutes(minutes.isBlank() ? 0 : Long.parseLong(minutes));
    Seed seed = Seed.forTest(getClass().getName());
    System.out.println(seed);
    try (Hosts hosts = new Hosts(folder, duration.plusHours(1))) {
      try {
        Guest guest = new Guest(hosts);
        GuideRun guide = new GuideRun(hosts, guest);
        guide.createCluster();
        boolean withGuest = duration.isPositive() && !Boolean.getBoolean("varve.faults.only");
        if (withGuest && System.getProperty("varve.faults") != null) {
          guest.define(1);
          Guest.addDisk(hosts, 1, Guest.VM);
        } else if (withGuest) {
          guide.runGuest();
        }
        new Campaign(hosts, seed, withGuest ? guest : null).run(duration);
      } catch (IOException | RuntimeException | AssertionError e) {
        throw new AssertionError(
            "%s, evidence in %s: %s".formatted(seed, hosts.saveEvidence(), e), e);
      } finally {
        hosts.timings.print();
      }
    }
  }
}
