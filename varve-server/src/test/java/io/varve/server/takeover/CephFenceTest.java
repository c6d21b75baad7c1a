// SPDX-License-Identifier: Apache-2.0
package io.varve.server.takeover;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatIOException;

import io.varve.engine.shared.TakeoverPolicy.Mode;
import io.varve.ops.sharing.CephAdmin;
import io.varve.ops.sharing.CephAdmin.Client;
import io.varve.server.takeover.TakeoverRecords.HostReport;
import io.varve.server.takeover.TakeoverRecords.PoolReport;
import java.io.IOException;
import java.nio.file.Path;
import java.time.Instant;
import java.time.InstantSource;
import java.util.List;
import java.util.Map;
import java.util.Set;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/// The fenced host `h1` has the addresses .1 and .9. Another member has .2 and .9.
class CephFenceTest {
  private static final String MOUNT = "192.0.2.1:0/1";
  private static final String ADDRESS = "192.0.2.1:0/0";
  private static final Set<Client> MOUNTS = Set.of(new Client("192.0.2.1", 1));

  private FakeCeph ceph;

  @BeforeEach
  void install(@TempDir Path folder) throws IOException {
    ceph = new FakeCeph(folder.resolve("ceph"));
  }

  private CephFence fence(String otherHostname) {
    List<PoolReport> pools = List.of(new PoolReport("main", Mode.AUTO, 0, "mds.fs:0"));
    return new CephFence(
        new CephAdmin(ceph.environment(), () -> {}),
        InstantSource.fixed(Instant.parse("2030-01-01T00:00:00Z")),
        new HostReport("h1", List.of("192.0.2.1", "192.0.2.9"), true, pools),
        List.of(new HostReport(otherHostname, List.of("192.0.2.2", "192.0.2.9"), true, pools)));
  }

  @Test
  void aSessionIsFoundByANameOrAddressThatNoOtherMemberHas() throws IOException {
    ceph.setSessions(
        Map.of(
            "192.0.2.1:0/1", "h1",
            "192.0.2.1:0/2", "renamed",
            "192.0.2.5:0/3", "h1",
            "192.0.2.1:0/4", "h2",
            "192.0.2.9:0/5", "unknown",
            "192.0.2.5:0/6", "unknown"));

    assertThat(fence("h2").findMounts())
        .extracting(Client::nonce)
        .containsExactlyInAnyOrder(1L, 2L, 3L);
    assertThat(fence("h1").findMounts())
        .extracting(Client::nonce)
        .containsExactlyInAnyOrder(1L, 2L, 4L);
  }

  @Test
  void onlyCephsOwnEvictionOfAMountIdentifiesIt() throws IOException {
    ceph.setBlocklist(
        Map.of(MOUNT, 2031, ADDRESS, 2031, "192.0.2.1:0/2", 2100, "192.0.2.2:0/3", 2031));

    assertThat(fence("h2").findMounts()).isEqualTo(MOUNTS);
  }

  @Test
  void aMountIsBlockedAndThenItsSessionIsAwaited() throws IOException {
    ceph.setSessions(Map.of(MOUNT, "h1"));
    fence("h2").block(MOUNTS);

    assertThat(ceph.calls()).containsExactly("add " + MOUNT, "sessions");
  }

  @Test
  void theAddressIsBlockedWhileAnEntryIsReplaced() throws IOException {
    ceph.setBlocklist(Map.of(MOUNT, 2031));
    fence("h2").block(MOUNTS);

    assertThat(ceph.calls())
        .containsSequence("add " + ADDRESS, "rm " + MOUNT, "add " + MOUNT, "rm " + ADDRESS);
  }

  @Test
  void anEntryThatCephDoesNotStoreFailsTheFenceAndLeavesTheAddressBlocked() throws IOException {
    ceph.loseEntries();

    assertThatIOException().isThrownBy(() -> fence("h2").block(MOUNTS));
    assertThat(ceph.calls()).contains("add " + ADDRESS).doesNotContain("rm " + ADDRESS);
  }
}
