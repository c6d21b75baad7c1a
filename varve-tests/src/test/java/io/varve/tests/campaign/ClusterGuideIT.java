// SPDX-License-Identifier: Apache-2.0
package io.varve.tests.campaign;

import java.io.IOException;
import java.nio.file.Path;
import java.time.Duration;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/// Runs the cluster guide on three hosts, with a guest that is migrated, disconnected and killed.
@Tag("cluster")
class ClusterGuideIT {
  @TempDir Path folder;

  @Test
  void theCommandsPrintWhatThePageShows() throws IOException {
    try (Hosts hosts = new Hosts(folder, Duration.ofHours(1))) {
      try {
        GuideRun guide = new GuideRun(hosts, new Guest(hosts));
        guide.createCluster();
        guide.runGuest();
      } catch (IOException | RuntimeException | AssertionError e) {
        throw new AssertionError("evidence in %s: %s".formatted(hosts.saveEvidence(), e), e);
      } finally {
        hosts.timings.print();
      }
    }
  }
}
