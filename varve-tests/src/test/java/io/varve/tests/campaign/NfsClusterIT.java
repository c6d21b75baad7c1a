// SPDX-License-Identifier: Apache-2.0
package io.varve.tests.campaign;

import static org.assertj.core.api.Assertions.assertThat;

import io.varve.testkit.ThreeHosts;
import io.varve.testkit.ToolRun;
import java.io.IOException;
import java.nio.file.Path;
import java.util.List;
import org.junit.jupiter.api.Order;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.condition.EnabledIfSystemProperty;

/// Merges, migrations and takeovers on NFS.
@EnabledIfSystemProperty(named = "varve.store", matches = "nfs")
@Tag("cluster")
class NfsClusterIT extends NfsCluster {
  /// The merge waits if an overloaded host does not report its readers in time.
  private void deleteAndMerge(String snapshot) throws IOException {
    String layer = hosts.read(1, snapshot).findPath("file").asString();
    hosts.patiently(() -> hosts.api(1, "DELETE", snapshot, "")).ok();
    hosts.await(
        "the merge",
        () -> {
          boolean merged = hosts.shell(1, "test ! -e " + layer).exit() == 0;
          if (!merged) {
            hosts.post(1, "/job-runs", "{}");
          }
          return merged;
        });
  }

  private String refusal(String name, String export, String options) throws IOException {
    hosts.bed.mountNfs(1, export, "/mnt/" + name, options);
    String body = "{'name':'%s','folder':'/mnt/%1$s/%1$s','shared':true}".formatted(name);
    ToolRun run = hosts.patiently(() -> hosts.api(1, "POST", "/pools", body));
    hosts.shell(1, "test ! -e /mnt/%s/%1$s && umount /mnt/%1$s".formatted(name)).ok();
    assertThat(run.exit()).isNotZero();
    return run.out();
  }

  @Test
  @Order(1)
  void aWrongSetUpIsRefusedWithTheLineThatFixesIt() throws IOException {
    String options = "hard,actimeo=0,lookupcache=none";
    assertThat(refusal("cached", "/pool", "hard"))
        .contains("caches", "store:/pool /mnt/cached nfs4 " + options + " 0 0");
    assertThat(refusal("old", "/pool", "vers=4.0," + options)).contains("before 4.1");
    assertThat(refusal("squashed", "/squashed", options)).contains("(rw,sync,no_root_squash)");
    assertThat(hosts.read(1, "/hosts/h2/takeover").path("fencing").toString()).contains("15 s");
  }

  /// One write is in the kernel's send queue, and one in its page cache.
  @Test
  @Order(2)
  void writesThatAreInFlightDuringAPartitionNeverArrive() throws IOException {
    List<String> files = List.of(createDisk("direct"), createDisk("buffered"));
    try (FileClient direct = new FileClient(hosts, 2, "none", files.getFirst());
        FileClient buffered = new FileClient(hosts, 2, "writeback", files.getLast())) {
      assertThat(direct.run("write -f -P 1 0 64k")).contains("wrote");
      assertThat(buffered.run("write -f -P 1 0 64k")).contains("wrote");
      assertThat(buffered.run("write -P 2 0 4k")).contains("wrote");
      hosts.bed.disconnect(2);
      direct.send("write -P 2 0 4k");
      buffered.send("write -f -P 2 4k 4k");
      for (String file : files) {
        String write = "qemu-io -t none -c 'write -f -P 3 0 64k' " + file;
        hosts.await("the lock", () -> hosts.shell(3, write).exit() == 0);
      }
      hosts.bed.connect(2);

      assertThat(direct.reply()).contains("Input/output error");
      assertThat(buffered.reply()).contains("Input/output error");
    } finally {
      hosts.bed.connect(2);
    }
    hosts.shell(2, "sync -f /mnt/pool || true").ok();
    for (String file : files) {
      hosts.shell(1, "qemu-io -r -t none -c 'read -P 3 0 64k' " + file).ok();
    }
    hosts.awaitCluster();
  }

  @Test
  @Order(3)
  void aCloneOutlastsTheMergeOfItsTemplateAndARestartOfTheServer() throws IOException {
    createDisk("template");
    // The second layer is smaller, so the merge copies it into the first and replaces its file.
    for (int block = 1; block <= 2; block++) {
      String length = block == 1 ? "1M" : "64k";
      String write =
          "qemu-io -c 'write -P %d %1$dM %2$s' %3$s".formatted(block, length, file("template"));
      hosts.shell(1, write).ok();
      hosts.post(1, DISKS + "/template/snapshots", "{'name':'s" + block + "'}");
    }
    hosts.post(1, DISKS + "/template/snapshots/s2/clones", "{'name':'clone'}");
    try (FileClient clone = new FileClient(hosts, 2, "none", file("clone"))) {
      deleteAndMerge(DISKS + "/template/snapshots/s1");
      assertThat(hosts.shell(1, "ls /mnt/pool/main/retained").ok().out()).contains(".qcow2");

      hosts.bed.restartStore();

      assertThat(clone.run("read -P 1 1M 64k")).contains("read 65536/65536");
      assertThat(clone.run("read -P 2 2M 64k")).contains("read 65536/65536");
    }
    hosts.awaitCluster();
    hosts.patiently(() -> hosts.shell(1, "varve upkeep")).ok();
    assertThat(hosts.shell(1, "ls /mnt/pool/main/retained").ok().out()).isEmpty();
  }

  /// A reader without `O_DIRECT` gets a delegation, and sends none of its locks to the server.
  @Test
  @Order(3)
  void aMergeAppendsNothingToALayerWhoseReaderHasADelegation() throws IOException {
    createDisk("base");
    for (int block = 1; block <= 2; block++) {
      hosts.shell(1, "qemu-io -c 'write -P %d %1$dM 64k' %s".formatted(block, file("base"))).ok();
      hosts.post(1, DISKS + "/base/snapshots", "{'name':'s" + block + "'}");
    }
    hosts.post(1, DISKS + "/base/snapshots/s2/clones", "{'name':'reader'}");
    String layer = hosts.read(1, DISKS + "/base/snapshots/s2").findPath("file").asString();
    String inode = hosts.shell(1, "stat -c %i " + layer).ok().out().strip();
    String delegated =
        "grep -h 'type: deleg' /proc/fs/nfsd/clients/*/states | grep -q "
            + Path.of(layer).getFileName();
    // The server grants no delegation for up to a minute after it has recalled one.
    hosts.await(
        "a delegation",
        () -> {
          hosts.shell(2, "head -c 1 " + layer + " >/dev/null").ok();
          return hosts.bed.run(ThreeHosts.STORE, "sh", "-c", delegated).exit() == 0;
        });

    try (FileClient reader = new FileClient(hosts, 2, "writeback", file("reader"))) {
      deleteAndMerge(DISKS + "/base/snapshots/s1");

      // Without a reader, the merge would keep the upper layer.
      assertThat(hosts.shell(1, "ls /mnt/pool/main/retained").ok().out())
          .contains(inode + ".qcow2");
      assertThat(reader.run("read -P 1 1M 64k")).contains("read 65536/65536");
    }
  }

  /// The old host is suspended as a whole, and resumes after the takeover.
  @Test
  @Order(4)
  void aServedDiskMigratesAndIsTakenOver() throws IOException {
    createDisk(served.disk);
    served.start(1);
    served.migrate(2, 3, "migration");
    Writer old = served.writer();

    long start = System.nanoTime();
    hosts.bed.signalKernel(2, "STOP");
    try {
      hosts.await("the lease to expire", () -> hosts.isDown(2, 3));
      hosts.post(3, "/hosts/h2/takeover", "{'restart':true}");
      hosts.timings.addSince("from the suspension of a host to the end of its takeover", start);
      served.open(3);
      served.register();
      served.resume();
    } finally {
      hosts.bed.signalKernel(2, "CONT");
    }

    hosts.await("h2 to stop its writer", old::hasExited);
    hosts.awaitCluster();
    served.awaitProgress();
    served.read();
    assertThat(HistoryChecker.check(hosts.history)).isEmpty();
  }

  @Test
  @Order(5)
  void aGuestFollowsTheGuideThroughAMigrationAndTwoTakeovers() throws IOException {
    served.stop(served.writer());
    guide.runGuest();
  }
}
