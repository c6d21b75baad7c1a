// SPDX-License-Identifier: Apache-2.0
package io.varve.tests.campaign;

import static org.assertj.core.api.Assertions.assertThat;

import io.varve.testkit.ThreeHosts;
import io.varve.testkit.ToolRun;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.function.Predicate;
import org.junit.jupiter.api.Order;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.condition.EnabledIfSystemProperty;
import tools.jackson.databind.JsonNode;

/// Failures of the NFS server under a guest and a served disk.
@EnabledIfSystemProperty(named = "varve.store", matches = "nfs")
@Tag("cluster")
class NfsOutagesIT extends NfsCluster {
  private List<JsonNode> members() throws IOException {
    return hosts.read(1, "/cluster").path("members").valueStream().toList();
  }

  private List<String> storageProblems() throws IOException {
    return members().stream().map(each -> each.path("storageProblem").asString("")).toList();
  }

  private void awaitAllHosts(String what, Predicate<String> storageProblem) throws IOException {
    hosts.await(what, () -> storageProblems().stream().allMatch(storageProblem));
  }

  @Test
  @Order(1)
  void guestsContinueAfterTheServerRestartsDuringAMerge() throws IOException {
    guest.define(2);
    Guest.addDisk(hosts, 2, Guest.VM);
    guest.start();
    createDisk(served.disk);
    served.start(2);
    String settings = "{'takeover':'restart','takeoverDelay':10}";
    hosts.patiently(() -> hosts.api(1, "PUT", "/pools/main/settings", settings)).ok();
    guest.snapshot(1);

    CompletableFuture<Void> merge = CompletableFuture.runAsync(this::snapshotAndMerge);
    hosts.await(
        "the merge", () -> merge.isDone() || hosts.get(2, "/jobs").toString().contains("merge"));
    hosts.bed.restartStore();
    merge.join();

    guest.awaitWriting(guest.host());
    served.awaitProgress();
  }

  private void snapshotAndMerge() {
    try {
      guest.snapshot(1);
    } catch (IOException e) {
      throw new UncheckedIOException(e);
    }
  }

  @Test
  @Order(2)
  void anOutageBeyondTheLeaseIsNamedAndStartsNoTakeover() throws IOException {
    hosts.bed.disconnect(ThreeHosts.STORE);
    try {
      awaitAllHosts("the report of the outage", problem -> problem.contains("does not respond"));
      String expired = "grep -E 'lease_expired=([3-9][0-9]|[0-9]{3})' /proc/self/mountstats";
      hosts.await("30 s beyond the lease", () -> hosts.shell(1, expired).exit() == 0);
      assertThat(members()).allMatch(member -> member.path("alive").asBoolean());
    } finally {
      hosts.bed.connect(ThreeHosts.STORE);
    }

    guest.awaitWriting(guest.host());
    served.awaitProgress();
    awaitAllHosts("the end of the outage", String::isEmpty);
  }

  @Test
  @Order(3)
  void revokedLocksAreReportedUntilTheGuestsAreRestarted() throws IOException {
    int host = guest.host();
    hosts.bed.revokeLocks(host);
    hosts.await("the report", () -> storageProblems().get(host - 1).contains("main/shop"));
    assertThat(storageProblems().get(host - 1)).contains("revoked", "main/a");

    served.stop(served.writer());
    guest.stop();
    awaitAllHosts("the end of the report", String::isEmpty);
    guest.start();
    guest.stop();
    served.open(host);
    served.resume();
    served.stop(served.writer());
    assertThat(HistoryChecker.check(hosts.history)).isEmpty();
  }

  @Test
  @Order(4)
  void aFullExportRefusesASnapshotAndThePoolStaysIntact() throws IOException {
    createDisk("idle");
    hosts.bed.run(ThreeHosts.STORE, "sh", "-c", "cat /dev/zero >/mnt/filler; sync").ok();
    String snapshots = DISKS + "/idle/snapshots";
    ToolRun refused = hosts.patiently(() -> hosts.api(1, "POST", snapshots, "{'name':'s'}"));
    hosts.bed.run(ThreeHosts.STORE, "rm", "/mnt/filler").ok();

    assertThat(refused.out()).contains("no-space");
    hosts.post(1, snapshots, "{'name':'s'}");
    // Deletes the file that the merge under the guest has retained.
    hosts.patiently(() -> hosts.shell(2, "varve upkeep")).ok();
    hosts.patiently(() -> hosts.shell(2, "varve doctor main --deep")).ok();
    hosts
        .shell(1, "for f in /mnt/pool/main/layers/*; do qemu-img check -T none -q $f || exit; done")
        .ok();
  }
}
