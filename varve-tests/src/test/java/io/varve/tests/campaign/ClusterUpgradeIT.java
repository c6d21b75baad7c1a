// SPDX-License-Identifier: Apache-2.0
package io.varve.tests.campaign;

import static org.assertj.core.api.Assertions.assertThat;

import java.io.IOException;
import java.nio.file.Path;
import java.time.Duration;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.condition.EnabledIfSystemProperty;
import org.junit.jupiter.api.io.TempDir;

/// A rolling upgrade under a self-checking guest. `-Dvarve.previous=DIRECTORY` is an installation
/// of the earlier release.
@EnabledIfSystemProperty(named = "varve.previous", matches = ".+")
@Tag("cluster")
class ClusterUpgradeIT {
  @TempDir Path folder;
  private Hosts hosts;
  private Guest guest;

  @Test
  void theGuestAndItsProtectionSurviveEveryMixOfReleases() throws IOException {
    try (Hosts bed = new Hosts(folder, Duration.ofHours(1))) {
      hosts = bed;
      guest = new Guest(hosts);
      try {
        startEarlierRelease();
        upgrade(1);
        guest.migrate(2, 1);
        guest.awaitOnlyCopy();
        guest.snapshot(1);
        upgrade(3);
        replaceTheLastHostByATakeover();

        guest.requireExactlyOne();
        for (int host : Hosts.ALL) {
          hosts.await("the hook", () -> hosts.get(host, "/hooks").size() == 1);
          hosts.await(
              "the replication",
              () -> hosts.get(host, "/copies").findPath("follows").asBoolean(false));
        }
        guest.requireCurrentReplica(2);
        assertThat(hosts.bed.directory(guest.host()).resolve("home/ran")).exists();
        emptyHostAsInTheGuide();
        guest.stop();
        run(2, "varve doctor main --deep");
      } catch (IOException | RuntimeException | AssertionError e) {
        throw new AssertionError("evidence in %s: %s".formatted(hosts.saveEvidence(), e), e);
      }
    }
  }

  private String run(int host, String command) throws IOException {
    return hosts.patiently(() -> hosts.shell(host, command)).ok().out();
  }

  private void emptyHostAsInTheGuide() throws IOException {
    assertThat(run(1, "varve vm set shop --restart on --order 10")).contains("shop", "10");
    assertThat(run(1, "varve host maintenance h3 --to h1 --dry-run")).contains("shop", "h1");
    run(2, "varve host maintenance h3 --to h1");
    guest.awaitWriting(1);
    guest.requireExactlyOne();
    assertThat(run(2, "varve cluster status")).contains("maintenance").containsPattern("shop +h1");
    run(2, "varve host maintenance h3 --end");
  }

  private void startEarlierRelease() throws IOException {
    Hosts.ALL.forEach(host -> hosts.install(host, System.getProperty("varve.previous")));
    new GuideRun(hosts, guest).createCluster();
    guest.define(1);
    Guest.addDisk(hosts, 1, Guest.VM);
    run(1, "virsh start " + Guest.VM);
    guest.awaitWriting(1);
    run(1, "varve pool create vault /mnt/pool/vault --shared");
    run(1, "varve replica send vm:shop vault --follow");
    run(1, "varve hook set mark --on before-snapshot --command 'touch ran'");
  }

  private void upgrade(int host) throws IOException {
    hosts.install(host, null);
    hosts.stop(host, Hosts.SERVER);
    hosts.startServer(host);
    hosts.awaitCluster();
    guest.awaitWriting(guest.host());
    for (int via : Hosts.ALL) {
      guest.snapshot(via);
    }
  }

  /// The guest's host still has the earlier release when it fails.
  private void replaceTheLastHostByATakeover() throws IOException {
    hosts.bed.kill(2);
    hosts.takeOver(2, 3, "{'restart':true}").ok();
    guest.requireRestarted(3);
    hosts.install(2, null);
    hosts.boot(2);
    hosts.awaitCluster();
  }
}
