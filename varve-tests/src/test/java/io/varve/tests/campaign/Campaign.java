// SPDX-License-Identifier: Apache-2.0
package io.varve.tests.campaign;

import static org.assertj.core.api.Assertions.assertThat;

import io.varve.testkit.Effort;
import io.varve.testkit.Seed;
import io.varve.testkit.ThreeHosts;
import java.io.IOException;
import java.time.Duration;
import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.Collections;
import java.util.Deque;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.locks.ReadWriteLock;
import java.util.concurrent.locks.ReentrantReadWriteLock;
import java.util.random.RandomGenerator;
import org.jspecify.annotations.Nullable;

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
    /// A server is killed and restarted, while its writers wait.
    KILLED_SERVER,
    KILLED_HOST,
    // The rest need the guest, and are caused by [Outages].
    RESTARTED_SERVER,
    /// A host shuts down in order, and boots again.
    RESTARTED_HOST,
    POWER_CUT,
    /// The acting host of a takeover loses its power.
    SECOND_FAILURE,
    DEAD_ETCD,
    /// The guest crashes while its libvirtd is down.
    FAILING_LIBVIRT,
    /// Ceph evicts a host for a limited time, and the host returns after that.
    LATE_RETURN
  }

  private static final List<String> DISKS = List.of("a", "b", "c");

  /// Arguments of `qemu-io` for a range beyond the writers' blocks.
  private static final String MARK = "-q -P 7 7M 4k";

  private static final int SAMPLES_PER_ROUND_TRIP = 5;

  private final Hosts hosts;
  private final Seed seed;
  private final RandomGenerator random;
  private final List<Workload> workloads = new ArrayList<>();
  private final List<Operator> operators = new ArrayList<>();
  private final Map<String, Operator.Image> images = new ConcurrentHashMap<>();

  /// Operators hold the read lock during a request, so the write lock pauses them.
  private final ReadWriteLock operating = new ReentrantReadWriteLock(true);

  private final @Nullable Guest guest;

  /// @param guest a stopped guest that takes part too, or null
  Campaign(Hosts hosts, Seed seed, @Nullable Guest guest) {
    this.hosts = hosts;
    this.seed = seed;
    this.random = seed.random();
    this.guest = guest;
  }

  /// Causes one round of faults, and continues until `duration` has passed.
  void run(Duration duration) throws IOException {
    Inspection inspection = new Inspection(hosts, DISKS, images);
    Deque<Fault> round = shuffledFaults();
    int kinds = round.size();
    int faults = 0;
    try {
      start();
      long end = System.nanoTime() + duration.toNanos();
      for (; faults < kinds || System.nanoTime() - end < 0; faults++) {
        if (round.isEmpty()) {
          checkImages(inspection);
          round = shuffledFaults();
        }
        cause(round.remove(), pick(workloads));
        awaitHealthy();
      }
    } finally {
      operators.forEach(Operator::halt);
    }
    operators.forEach(Operator::join);
    for (Workload workload : workloads) {
      workload.stop(workload.writer());
    }
    if (guest != null) {
      guest.requireExactlyOne();
      guest.requireCurrentReplica(pick(Hosts.except(1)));
      guest.stop();
    }
    inspection.checkAll();
    System.out.printf("survived %d faults%n", faults);
  }

  private Deque<Fault> shuffledFaults() {
    List<Fault> faults = new ArrayList<>(List.of(Fault.values()));
    String only = System.getProperty("varve.faults", "");
    faults.removeIf(fault ->
        (guest == null && fault.compareTo(Fault.KILLED_HOST) > 0)
            || (fault == Fault.LATE_RETURN && hosts.store != ThreeHosts.Store.CEPH)
            || !(only.isEmpty() || List.of(only.split(",")).contains(fault.name())));
    // Every third fault in this order includes one with a takeover.
    List<Fault> round =
        new ArrayList<>(only.isEmpty() ? Effort.sample(faults.stream()).toList() : faults);
    Collections.shuffle(round, random);
    return new ArrayDeque<>(round);
  }

  private void checkImages(Inspection inspection) throws IOException {
    operating.writeLock().lock();
    try {
      inspection.checkImages();
    } finally {
      operating.writeLock().unlock();
    }
    hosts.timings.print();
  }

  private <T> T pick(List<T> choices) {
    return choices.get(random.nextInt(choices.size()));
  }

  /// Two disks are clones of one template, so that different hosts work in one family.
  private void start() throws IOException {
    for (String disk : List.of(Inspection.TEMPLATE, "c")) {
      String body = "{'name':'%s','size':'%s'}".formatted(disk, Blocks.DISK_SIZE);
      hosts.post(1, "/pools/main/disks", body);
    }
    String snapshots = "/pools/main/disks/" + Inspection.TEMPLATE + "/snapshots";
    hosts.post(2, snapshots, "{'name':'gold'}");
    hosts.post(3, snapshots + "/gold/clones", "{'name':'a'}");
    hosts.post(1, snapshots + "/gold/clones", "{'name':'b'}");
    // ceph-fuse leaves its own cache stale when a program on the same host writes with O_DIRECT.
    String file = hosts.read(3, "/pools/main/disks/c").path("file").asString();
    hosts
        .shell(3, "cat %s >/dev/null && qemu-io -t none -c 'write %s' %1$s".formatted(file, MARK))
        .ok();
    for (int host : Hosts.ALL) {
      Workload workload = new Workload(hosts, DISKS.get(host - 1));
      workloads.add(workload);
      workload.start(host);
    }
    hosts
        .shell(3, "qemu-io -r -c 'read %s' --image-opts %s".formatted(MARK, Writer.options("c")))
        .ok();
    measure(workloads.getLast(), Integer.getInteger("varve.samples", 0));
    if (guest != null) {
      guest.start();
      guest.protect();
    }
    for (int host : Hosts.ALL) {
      hosts.awaitTakeoverMode(host, "manual");
      operators.add(
          new Operator(hosts, host, DISKS, seed.random(host), images, operating.readLock()));
    }
  }

  /// Before the operators start, so that nothing competes for the locks.
  private void measure(Workload workload, int samples) throws IOException {
    int owner = workload.writer().host;
    new ForwardingCost(hosts, workload.disk, owner).measure(samples);
    for (int i = 0; i < samples / SAMPLES_PER_ROUND_TRIP; i++) {
      workload.migrate(Hosts.except(owner).getFirst(), owner, "migration alone");
      workload.migrate(owner, owner, "migration alone");
    }
  }

  private void awaitHealthy() throws IOException {
    List<Hosts.Condition> progress = operators.stream().map(Operator::progress).toList();
    hosts.awaitCluster();
    for (Workload workload : workloads) {
      workload.awaitProgress();
    }
    for (int host : Hosts.ALL) {
      hosts.await("an operation through h" + host, progress.get(host - 1));
    }
    if (guest != null) {
      guest.awaitWriting(guest.host());
      guest.requireExactlyOne();
      guest.snapshot(pick(Hosts.ALL));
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
      case MIGRATION -> migrate(workload, other);
      case BROKEN_LINK -> breakLink(victim, other);
      case LOST_MAJORITY -> loseMajority(workload, other);
      case KILLED_SERVER -> killServer(workload, other);
      case DISCONNECTED, CUT_FROM_PEERS, FROZEN_SERVER, KILLED_HOST, LATE_RETURN ->
          failOver(fault, victim, other);
      case RESTARTED_SERVER -> outages().restartServer(victim);
      case RESTARTED_HOST -> outages().restartHost();
      case POWER_CUT -> outages().cutPower();
      case SECOND_FAILURE -> outages().failDuringTakeover(workload, other);
      case DEAD_ETCD -> outages().damageEtcd(victim, other);
      case FAILING_LIBVIRT -> outages().crashWithoutLibvirt();
    }
  }

  private Outages outages() {
    return new Outages(hosts, workloads, Objects.requireNonNull(guest));
  }

  private void migrate(Workload workload, int target) throws IOException {
    workload.migrate(target, pick(Hosts.ALL), "migration among other operations");
    if (guest != null) {
      guest.migrate(pick(Hosts.except(guest.host())), pick(Hosts.ALL));
    }
  }

  /// The disk has no lock meanwhile, and still no other host may change it.
  private void killServer(Workload workload, int other) throws IOException {
    int owner = workload.writer().host;
    assertThat(hosts.bed.signal(owner, Hosts.SERVER, "KILL")).isTrue();
    hosts.await("the server to exit", () -> !hosts.bed.signal(owner, Hosts.SERVER, "0"));
    String snapshots = "/pools/main/disks/" + workload.disk + "/snapshots";
    assertThat(hosts.api(other, "POST", snapshots, "{'name':'refused'}").exit()).isNotZero();
    hosts.startServer(owner);
    workload.awaitProgress();
    workload.read();
  }

  private void breakLink(int from, int to) throws IOException {
    hosts.bed.block(from, to);
    // The third host still reaches both.
    int third = Hosts.except(from).stream().filter(host -> host != to).findFirst().orElseThrow();
    for (int i = 0; i < 2; i++) {
      hosts.await("an operation through h" + third, operators.get(third - 1).progress());
    }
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
      assertThat(hosts.takeOver(victim, other, "{'waitSeconds':2}").out())
          .contains("takeover-incomplete");
      undo(fault, victim);
      return;
    }
    hosts.takeOver(victim, other, "{'restart':true}").ok();
    for (Workload workload : affected) {
      workload.open(other);
    }
    hosts.timings.addSince("until disks are writable elsewhere, " + fault, start);
    for (Workload workload : affected) {
      workload.register();
      workload.resume();
    }
    if (fault == Fault.LATE_RETURN) {
      outages().outlastBlock(victim);
    }
    undo(fault, victim);
    if (ceph && fault != Fault.KILLED_HOST) {
      hosts.bed.remount(victim);
    }
    if (guest != null && guest.host() == victim) {
      guest.requireRestarted(other);
    }
    for (Writer writer : old) {
      hosts.await("h" + victim + " to stop " + writer, writer::hasExited);
    }
    for (Workload workload : affected) {
      hosts.await("h" + victim + " to remove its VM", () -> !workload.isRegisteredOn(victim));
    }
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
      case LATE_RETURN -> outages().evictBriefly(victim);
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
