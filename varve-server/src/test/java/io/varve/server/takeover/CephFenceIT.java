// SPDX-License-Identifier: Apache-2.0
package io.varve.server.takeover;

import static org.assertj.core.api.Assertions.assertThat;

import io.varve.api.Problem;
import io.varve.engine.shared.TakeoverPolicy;
import io.varve.ops.sharing.CephAdmin;
import io.varve.ops.sharing.CephAdmin.Client;
import io.varve.ops.sharing.CephChecks;
import io.varve.server.takeover.TakeoverRecords.HostReport;
import io.varve.server.takeover.TakeoverRecords.PoolReport;
import io.varve.testkit.ThreeHosts;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.attribute.PosixFilePermissions;
import java.time.Duration;
import java.time.Instant;
import java.time.InstantSource;
import java.util.List;
import java.util.Map;
import java.util.Set;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/// Fences mounts of a real CephFS whose own evictions expire after an hour.
@Tag("cluster")
class CephFenceIT {
  private static final String SERVER = "mds.pool:0";

  @TempDir static Path folder;
  private static ThreeHosts hosts;
  private static CephAdmin ceph;

  @BeforeAll
  static void start() throws IOException {
    Path checkout = Path.of("").toAbsolutePath();
    while (Files.notExists(checkout.resolve("dev/hosts/three-hosts"))) {
      checkout = checkout.getParent();
    }
    hosts = ThreeHosts.start(checkout, folder, ThreeHosts.Store.CEPH);
    String command = String.join("' '", hosts.command(ThreeHosts.STORE, "ceph"));
    Path program =
        Files.writeString(folder.resolve("ceph"), "#!/bin/sh\nexec '" + command + "' \"$@\"\n");
    Files.setPosixFilePermissions(program, PosixFilePermissions.fromString("rwx------"));
    ceph = new CephAdmin(Map.of("PATH", folder.toString()), () -> {});
    assertThat(CephChecks.problems(ceph, "mds.0")).as("as the bed is configured").isEmpty();
    hosts
        .run(
            ThreeHosts.STORE,
            "ceph",
            "config",
            "set",
            "mon",
            "mon_osd_blocklist_default_expire",
            "3600")
        .ok();
  }

  @AfterAll
  static void stop() throws IOException {
    if (hosts != null) {
      hosts.close();
    }
  }

  private static HostReport host(String name, String address) {
    return new HostReport(
        name,
        List.of(address),
        true,
        List.of(new PoolReport("main", TakeoverPolicy.Mode.MANUAL, 0, SERVER)));
  }

  private static CephFence fence(HostReport host, HostReport... others) {
    return new CephFence(ceph, InstantSource.system(), host, List.of(others));
  }

  private static void assertFencedUntilRemounted(int host) throws IOException {
    CephFence fence = fence(host("h" + host, "10.99.0." + host));
    Set<Client> mounts = fence.findMounts();
    assertThat(mounts).hasSize(1);
    Client mount = mounts.iterator().next();

    fence.block(mounts);

    assertThat(ceph.blocklist().get(mount)).isAfter(Instant.now().plus(Duration.ofDays(20 * 365)));
    assertThat(ceph.sessions(SERVER)).noneMatch(each -> each.client().equals(mount));
    assertThat(fence.findMounts()).as("evidence for a later failure").isEmpty();
    hosts.readmit(host);
    hosts.run(host, "dd", "if=/dev/zero", "of=/mnt/pool/" + host, "count=1", "conv=fsync").ok();
  }

  @Test
  void aMountIsBlockedPermanently() throws IOException {
    hosts.disconnect(2);
    assertFencedUntilRemounted(2);
  }

  @Test
  void anEarlierEvictionIsExtended() throws IOException {
    hosts.evict(3);
    assertFencedUntilRemounted(3);
  }

  @Test
  void aMountIsFoundByANameOrAddressThatNoOtherMemberHas() throws IOException {
    HostReport byName = host("h1", "10.99.0.99");
    HostReport byAddress = host("renamed", "10.99.0.1");

    assertThat(fence(byName).findMounts()).hasSize(1).isEqualTo(fence(byAddress).findMounts());
    assertThat(fence(byName, byName).findMounts()).isEmpty();
    assertThat(fence(byAddress, byAddress).findMounts()).isEmpty();
  }

  @Test
  void doctorReportsAShortExpiryAndAFailingCommand() {
    assertThat(CephChecks.problems(ceph, "mds.missing:0"))
        .extracting(Problem::code)
        .containsExactly("fence-expires", "fence-failed");
  }
}
