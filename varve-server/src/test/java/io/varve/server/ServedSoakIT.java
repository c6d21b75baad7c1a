// SPDX-License-Identifier: Apache-2.0
package io.varve.server;

import static io.varve.server.ServerBed.at;
import static org.assertj.core.api.Assertions.assertThat;

import io.varve.engine.DiskAddress;
import io.varve.engine.Varve;
import io.varve.engine.VarveException;
import io.varve.engine.model.DoctorSpec;
import io.varve.engine.model.SnapshotKindChoice;
import io.varve.testkit.QemuTools;
import java.io.ByteArrayOutputStream;
import java.io.Closeable;
import java.io.IOException;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.Collections;
import java.util.Deque;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Random;
import java.util.concurrent.locks.LockSupport;
import java.util.function.BooleanSupplier;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/// A seeded model over NBD. Clients write to two disks without a pause, while two homes take and
/// delete snapshots, merge layers and make clones. In between comes each [Fault], in random order.
///
/// `varve.iterations` is the number of minutes; without it each fault comes once. The last third of
/// the minutes belongs to one server, whose memory and descriptors are watched. `varve.seed`
/// repeats the requests and the faults, but not their timing.
@Tag("interop")
@Tag("slow")
class ServedSoakIT {
  private static final int BLOCKS = 4096;
  private static final long SIZE = (long) BLOCKS * SoakClient.BLOCK;
  private static final int CLIENTS = 2;
  private static final int KEPT = 5;
  private static final List<String> DISKS = List.of("a", "b");

  private enum Fault {
    KILL,
    KILL_THEN_COMMANDS,
    KILL_DURING_SNAPSHOT,
    STALL,
    FULL,
    POWER_CUT
  }

  @TempDir Path folder;

  private final List<List<SoakClient>> clients = new ArrayList<>();
  private final List<Thread> threads = new ArrayList<>();
  private final Deque<DiskAddress> snapshots = new ArrayDeque<>();
  private final Map<DiskAddress, Integer> digests = new HashMap<>();
  private final List<String> history = new ArrayList<>();
  private Random random;
  private SoakHost host;
  private int names;

  @Test
  void nothingIsLostAndNothingGrows() throws Exception {
    long seed =
        number("varve.seed", number("varve.iterations", 0) > 0 ? new Random().nextInt() : 1);
    random = new Random(seed);
    try (SoakHost opened = new SoakHost(folder, DISKS, SIZE)) {
      host = opened;
      run(Duration.ofMinutes(number("varve.iterations", 0)));
    } catch (AssertionError | RuntimeException | IOException e) {
      List<String> last = history.subList(Math.max(0, history.size() - 8), history.size());
      throw new AssertionError("-Dvarve.seed=%d, after %s".formatted(seed, last), e);
    } finally {
      all().forEach(SoakClient::halt);
    }
  }

  private static long number(String property, long otherwise) {
    String text = System.getProperty(property, "");
    return text.isBlank() ? otherwise : Long.parseLong(text);
  }

  private void run(Duration whole) throws Exception {
    int part = BLOCKS / CLIENTS;
    for (String disk : DISKS) {
      clients.add(new ArrayList<>());
      for (int i = 0; i < CLIENTS; i++) {
        clients.getLast().add(new SoakClient(host.uri(disk), i * part, part, random.nextLong()));
      }
    }
    startClients();
    long begin = System.nanoTime();
    List<Fault> faults = new ArrayList<>(List.of(Fault.values()));
    if (!host.hasOwnFileSystem()) {
      faults.removeAll(List.of(Fault.STALL, Fault.FULL, Fault.POWER_CUT));
    }
    do {
      Collections.shuffle(faults, random);
      for (Fault fault : faults) {
        step();
        awaitRequests(random.nextInt(10, 100));
        history.add(fault.name());
        inject(fault);
      }
    } while (System.nanoTime() - begin < whole.toNanos() * 2 / 3);
    Growth growth = new Growth();
    do {
      step();
      growth.look(host.server(), names);
    } while (System.nanoTime() - begin < whole.toNanos());
    growth.requireFlat();
    finish();
    System.out.printf("%d faults, %d replays by a server%n", history.size(), host.replays());
  }

  private void finish() throws Exception {
    all().forEach(SoakClient::end);
    joinClients();
    host.stopServer();
    assertThat(host.replays()).isPositive();
    assertThat(host.logs()).isEmpty();
    snapshots.forEach(this::requireUnchanged);
    for (int i = 0; i < DISKS.size(); i++) {
      judge(host.home(1), at(DISKS.get(i)), i, moments(i));
      Path file = host.home(0).disks().path(at(DISKS.get(i)));
      QemuTools.require().check(file).assertLeaksAtMost();
    }
  }

  private List<SoakClient> all() {
    return clients.stream().flatMap(List::stream).toList();
  }

  private void startClients() {
    all().forEach(client -> threads.add(Thread.ofPlatform().daemon().start(client)));
  }

  private void joinClients() throws InterruptedException {
    while (!threads.isEmpty()) {
      threads.removeLast().join();
    }
    all().forEach(SoakClient::requireGood);
  }

  /// Each client fails by itself if a request gets no answer for long.
  private void await(BooleanSupplier condition) {
    while (!condition.getAsBoolean()) {
      all().forEach(SoakClient::requireGood);
      LockSupport.parkNanos(5_000_000);
    }
  }

  private void awaitRequests(int more) {
    Map<SoakClient, Long> before = new HashMap<>();
    all().forEach(client -> before.put(client, client.requests()));
    await(() -> all().stream().allMatch(client -> client.requests() >= before.get(client) + more));
  }

  private void inject(Fault fault) throws Exception {
    switch (fault) {
      case KILL -> host.killServer();
      case KILL_THEN_COMMANDS -> {
        host.killServer();
        commandWithoutServer();
        commandWithoutServer();
      }
      case KILL_DURING_SNAPSHOT -> killDuringSnapshot();
      case STALL -> {
        try (Closeable _ = host.stall()) {
          // Lets requests run into the frozen file system.
          LockSupport.parkNanos(random.nextLong(20, 200) * 1_000_000);
          host.server().signalKill();
        }
        host.killServer();
      }
      case FULL -> fillFileSystem();
      case POWER_CUT -> cutPower();
    }
    host.startServer();
    adoptSnapshots();
  }

  private void commandWithoutServer() {
    Varve home = host.home(random.nextInt(2));
    int disk = random.nextInt(DISKS.size());
    switch (random.nextInt(4)) {
      case 0 -> judge(home, at(DISKS.get(disk)), disk, moments(disk));
      case 1 -> home.upkeep().doctor("p", new DoctorSpec(true, true));
      case 2 -> home.jobs().runAll("p");
      default -> snapshot(home, disk);
    }
  }

  private void killDuringSnapshot() throws Exception {
    ServerProcess server = host.server();
    long delay = random.nextLong(120_000_000);
    Thread killer =
        Thread.ofPlatform()
            .start(() -> {
              LockSupport.parkNanos(delay);
              server.signalKill();
            });
    DiskAddress disk = at(DISKS.get(random.nextInt(DISKS.size())));
    try {
      host.home(random.nextInt(2)).snapshots().create(disk, "s" + ++names, SnapshotKindChoice.AUTO);
    } catch (VarveException e) {
      history.set(history.size() - 1, history.getLast() + " (" + e.reason() + ")");
    }
    killer.join();
    host.killServer();
  }

  /// Writes fail, some halfway. The server is killed before there is space again.
  private void fillFileSystem() throws IOException {
    // In a new layer nearly every write needs space.
    snapshot(host.home(0), 0);
    SoakClient client = clients.getFirst().getFirst();
    long errors = client.errors();
    try (Closeable _ = host.fill()) {
      long requests = client.requests();
      await(() -> client.errors() > errors + 3 || client.requests() > requests + 2000);
      host.killServer();
    }
  }

  private void cutPower() throws Exception {
    all().forEach(SoakClient::halt);
    host.killServer();
    joinClients();
    host.cutPower();
    for (int i = 0; i < DISKS.size(); i++) {
      byte[] content = read(host.home(random.nextInt(2)), at(DISKS.get(i)));
      for (SoakClient client : clients.get(i)) {
        client.restartFrom(content, DISKS.get(i) + " after a power cut");
      }
    }
    startClients();
  }

  private List<SoakClient.Moment> moments(int disk) {
    return clients.get(disk).stream().map(SoakClient::now).toList();
  }

  private DiskAddress snapshot(Varve home, int disk) {
    List<SoakClient.Moment> before = moments(disk);
    String name = "s" + ++names;
    home.snapshots().create(at(DISKS.get(disk)), name, SnapshotKindChoice.AUTO);
    DiskAddress snapshot = at(DISKS.get(disk) + "@" + name);
    digests.put(snapshot, Arrays.hashCode(judge(home, snapshot, disk, before)));
    snapshots.add(snapshot);
    return snapshot;
  }

  /// A snapshot, and at times a clone. Older snapshots go, and at times the newest.
  private void step() {
    awaitRequests(20);
    Varve home = host.home(random.nextInt(2));
    int disk = random.nextInt(DISKS.size());
    snapshot(home, disk);
    if (random.nextInt(7) < 2) {
      delete(home, snapshots.removeLast());
    }
    if (random.nextInt(5) == 0) {
      List<SoakClient.Moment> before = moments(disk);
      String clone = "c" + ++names;
      home.clones().fast(at(DISKS.get(disk)), clone);
      judge(home, at(clone), disk, before);
      home.disks().delete(at(clone), true, Duration.ZERO);
      adoptSnapshots();
    }
    while (snapshots.size() > KEPT) {
      delete(home, snapshots.remove());
    }
    if (random.nextInt(3) == 0) {
      home.jobs().runAll("p");
    }
  }

  /// Those of clones and of interrupted commands go with the others.
  private void adoptSnapshots() {
    for (String disk : DISKS) {
      host.home(0).snapshots().list(at(disk)).stream()
          .map(each -> at(disk + "@" + each.name()))
          .filter(each -> !snapshots.contains(each))
          .forEach(snapshots::add);
    }
  }

  private void delete(Varve home, DiskAddress snapshot) {
    requireUnchanged(snapshot);
    digests.remove(snapshot);
    home.snapshots().delete(snapshot);
  }

  private void requireUnchanged(DiskAddress snapshot) {
    if (digests.containsKey(snapshot)) {
      assertThat(Arrays.hashCode(read(host.home(0), snapshot)))
          .as("content of %s", snapshot)
          .isEqualTo(digests.get(snapshot));
    }
  }

  private static byte[] read(Varve home, DiskAddress source) {
    ByteArrayOutputStream content = new ByteArrayOutputStream((int) SIZE);
    home.data().read(source, 0, SIZE, content);
    return content.toByteArray();
  }

  private byte[] judge(Varve home, DiskAddress source, int disk, List<SoakClient.Moment> before) {
    byte[] content = read(home, source);
    for (int i = 0; i < CLIENTS; i++) {
      clients.get(disk).get(i).requireIn(content, before.get(i), source.toString());
    }
    return content;
  }

  /// What one server takes of the host, from when it has warmed up.
  private final class Growth {
    private static final int WARM = 60;
    private final List<Long> descriptors = new ArrayList<>();
    private final List<Long> memory = new ArrayList<>();

    void look(ServerProcess server, int i) throws IOException {
      descriptors.add(server.descriptors());
      memory.add(server.memory());
      if (i % 30 == 0) {
        long slowest =
            clients.stream()
                .flatMap(List::stream)
                .mapToLong(SoakClient::slowestMillis)
                .max()
                .orElse(0);
        System.out.printf(
            "%d snapshots, %d requests, slowest %d ms, %d descriptors, %d MB%n",
            i,
            clients.stream().flatMap(List::stream).mapToLong(SoakClient::requests).sum(),
            slowest,
            descriptors.getLast(),
            memory.getLast() >> 20);
      }
    }

    void requireFlat() {
      if (descriptors.size() > 3 * WARM) {
        List<Long> early = descriptors.subList(WARM, 2 * WARM);
        List<Long> late = descriptors.subList(descriptors.size() - WARM, descriptors.size());
        assertThat(most(late)).isLessThanOrEqualTo(most(early) + 20);
        early = memory.subList(WARM, 2 * WARM);
        late = memory.subList(memory.size() - WARM, memory.size());
        assertThat(most(late)).isLessThanOrEqualTo(most(early) * 5 / 4);
      }
    }

    private static long most(List<Long> of) {
      return of.stream().mapToLong(Long::longValue).max().orElse(0);
    }
  }
}
