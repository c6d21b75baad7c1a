// SPDX-License-Identifier: Apache-2.0
package io.varve.tests.campaign;

import static org.assertj.core.api.Assertions.assertThat;

import io.varve.testkit.Seed;
import io.varve.testkit.ThreeHosts;
import io.varve.testkit.ToolRun;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Collections;
import java.util.List;
import java.util.Map;
import java.util.concurrent.ConcurrentHashMap;
import java.util.random.RandomGenerator;

/// Writers and operators on all hosts, and a seeded sequence of faults. Each fault is undone before
/// the next one, and everything must then work again.
final class Campaign {
  enum Fault {
    MIGRATION,
    /// One host's packets to one other host are dropped.
    BROKEN_LINK,
    /// All hosts reach the store, and none reaches another.
    LOST_MAJORITY,
    /// A host reaches nothing.
    DISCONNECTED,
    /// A host still reaches the store and writes, but its packets to the others are dropped.
    CUT_FROM_PEERS,
    FROZEN_SERVER,
    KILLED_HOST
  }

  private final Hosts hosts;
  private final Seed seed;
  private final RandomGenerator random;
  private final List<Workload> workloads = new ArrayList<>();
  private final List<Operator> operators = new ArrayList<>();
  private final Map<String, Operator.Image> images = new ConcurrentHashMap<>();

  Campaign(Hosts hosts, Seed seed) {
    this.hosts = hosts;
    this.seed = seed;
    this.random = seed.random();
  }

  /// Causes every fault once, and repeats that until `duration` has passed.
  void run(Duration duration) throws IOException {
    try {
      start();
      long start = System.nanoTime();
      do {
        List<Fault> faults = new ArrayList<>(List.of(Fault.values()));
        Collections.shuffle(faults, random);
        for (Fault fault : faults) {
          cause(fault, pick(workloads));
          awaitHealthy();
        }
      } while (System.nanoTime() - start < duration.toNanos());
    } finally {
      operators.forEach(Operator::halt);
    }
    operators.forEach(Operator::join);
    for (Workload workload : workloads) {
      workload.stop(workload.writer());
    }
    new FinalState(hosts, workloads.stream().map(each -> each.disk).toList(), images).verify();
  }

  private <T> T pick(List<T> choices) {
    return choices.get(random.nextInt(choices.size()));
  }

  private void post(int host, String path, String body) throws IOException {
    hosts.patiently(() -> hosts.api(host, "POST", path, body)).ok();
  }

  /// Two disks are clones of one template, so that different hosts work in one family.
  private void start() throws IOException {
    setTakeover(1, "manual");
    for (String disk : List.of(FinalState.TEMPLATE, "c")) {
      post(1, "/pools/main/disks", "{'name':'%s','size':'%s'}".formatted(disk, Blocks.DISK_SIZE));
    }
    String snapshots = "/pools/main/disks/" + FinalState.TEMPLATE + "/snapshots";
    post(2, snapshots, "{'name':'gold'}");
    post(3, snapshots + "/gold/clones", "{'name':'a'}");
    post(1, snapshots + "/gold/clones", "{'name':'b'}");
    List<String> disks = List.of("a", "b", "c");
    for (int host : Hosts.ALL) {
      Workload workload = new Workload(hosts, disks.get(host - 1));
      workloads.add(workload);
      post(host, "/exports", "{'disk':'main/" + workload.disk + "'}");
      workload.open(host);
      workload.register();
      workload.resume();
    }
    Hosts.ALL.forEach(
        host -> operators.add(new Operator(hosts, host, disks, seed.random(host), images)));
  }

  private void setTakeover(int host, String mode) throws IOException {
    hosts
        .patiently(
            () -> hosts.api(host, "PUT", "/pools/main/settings", "{'takeover':'" + mode + "'}"))
        .ok();
    for (int each : Hosts.ALL) {
      hosts.await(
          "h" + each + " to report the setting",
          () ->
              hosts
                  .get(host, "/hosts/h" + each + "/takeover")
                  .at("/pools/0/mode")
                  .asString("")
                  .equals(mode));
    }
  }

  private void awaitHealthy() throws IOException {
    hosts.awaitCluster();
    for (Workload workload : workloads) {
      workload.awaitProgress();
    }
    for (Operator operator : operators) {
      operator.awaitProgress();
    }
  }

  private void cause(Fault fault, Workload workload) throws IOException {
    int victim = workload.writer().host;
    int other = pick(Hosts.except(victim));
    hosts.history.note("FAULT %s: h%d, with h%d".formatted(fault, victim, other));
    // Leaves pages in that host's cache which the owner's next writes make stale.
    hosts.bed.run(other, "sh", "-c", "cat /mnt/pool/main/layers/* >/dev/null");
    workload.awaitProgress();
    switch (fault) {
      case MIGRATION -> workload.migrate(other, pick(Hosts.ALL));
      case BROKEN_LINK -> breakLink(victim, other);
      case LOST_MAJORITY -> loseMajority(workload, other);
      case DISCONNECTED, CUT_FROM_PEERS, FROZEN_SERVER, KILLED_HOST ->
          failOver(fault, victim, other);
    }
  }

  private void breakLink(int from, int to) throws IOException {
    hosts.bed.block(from, to);
    // The third host still reaches both.
    int third = Hosts.except(from).stream().filter(host -> host != to).findFirst().orElseThrow();
    operators.get(third - 1).awaitProgress();
    operators.get(third - 1).awaitProgress();
    hosts.bed.connect(from);
  }

  private void loseMajority(Workload workload, int other) throws IOException {
    hosts.bed.block(1, 2);
    hosts.bed.block(2, 3);
    hosts.bed.block(3, 1);
    int owner = workload.writer().host;
    hosts.await(
        "the loss of the quorum",
        () -> !hosts.get(owner, "/cluster").path("quorum").asBoolean(true));
    String snapshots = "/pools/main/disks/" + workload.disk + "/snapshots";
    // It is not in the history, so the checker reports it if it exists in the end.
    assertThat(hosts.api(owner, "POST", snapshots, "{'name':'refused'}").out())
        .contains("no-quorum");
    assertThat(hosts.api(other, "POST", "/hosts/h" + owner + "/takeover", "{}").out())
        .contains("no-quorum");
    for (Workload each : workloads) {
      each.awaitProgress();
    }
    for (int host : Hosts.ALL) {
      hosts.bed.connect(host);
    }
  }

  private void failOver(Fault fault, int victim, int other) throws IOException {
    List<Workload> affected =
        workloads.stream().filter(each -> each.writer().host == victim).toList();
    List<Writer> old = affected.stream().map(Workload::writer).toList();
    boolean ceph = hosts.store == ThreeHosts.Store.CEPH;
    long start = System.nanoTime();
    inject(fault, victim);
    if (!ceph && (fault == Fault.CUT_FROM_PEERS || fault == Fault.FROZEN_SERVER)) {
      // GlusterFS has no eviction, so the host keeps its locks and its disks.
      assertThat(takeOver(victim, other, "{'waitSeconds':2}").out())
          .contains("takeover-incomplete");
      undo(fault, victim);
      return;
    }
    takeOver(victim, other, "{}").ok();
    for (Workload workload : affected) {
      workload.open(other);
    }
    System.out.printf(
        "%s: writable again after %.1f s%n", fault, (System.nanoTime() - start) / 1e9);
    for (Workload workload : affected) {
      workload.register();
      workload.resume();
    }
    undo(fault, victim);
    if (ceph && fault != Fault.KILLED_HOST) {
      hosts.bed.remount(victim);
    }
    for (Writer writer : old) {
      hosts.await("h" + victim + " to stop " + writer, writer::hasExited);
    }
    for (Workload workload : affected) {
      Path connection = hosts.bed.directory(victim).resolve("home/vms/" + workload.disk);
      hosts.await("h" + victim + " to remove its VM", () -> Files.notExists(connection));
    }
  }

  private ToolRun takeOver(int victim, int by, String body) throws IOException {
    hosts.await("the lease of h" + victim + " to expire", () -> hosts.isDown(victim, by));
    return hosts.patiently(() -> hosts.api(by, "POST", "/hosts/h" + victim + "/takeover", body));
  }

  private void inject(Fault fault, int victim) throws IOException {
    switch (fault) {
      case KILLED_HOST -> hosts.bed.kill(victim);
      case FROZEN_SERVER -> assertThat(hosts.bed.signal(victim, Hosts.SERVER, "STOP")).isTrue();
      case CUT_FROM_PEERS -> {
        for (int peer : Hosts.except(victim)) {
          hosts.bed.block(victim, peer);
        }
      }
      default -> hosts.bed.disconnect(victim);
    }
  }

  private void undo(Fault fault, int victim) throws IOException {
    switch (fault) {
      case KILLED_HOST -> hosts.boot(victim);
      case FROZEN_SERVER -> assertThat(hosts.bed.signal(victim, Hosts.SERVER, "CONT")).isTrue();
      default -> hosts.bed.connect(victim);
    }
  }
}
