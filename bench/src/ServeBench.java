// SPDX-License-Identifier: Apache-2.0

import static java.nio.charset.StandardCharsets.UTF_8;

import io.varve.catalog.SqliteCatalog;
import io.varve.engine.DiskAddress;
import io.varve.engine.DiskSession;
import io.varve.engine.EngineConfig;
import io.varve.engine.Varve;
import io.varve.engine.model.DiskSpec;
import io.varve.engine.model.PoolSpec;
import io.varve.engine.model.SnapshotKindChoice;
import io.varve.nbd.ClientOptions;
import io.varve.nbd.NbdAddress;
import io.varve.nbd.NbdClient;
import io.varve.server.client.ServeLink;
import io.varve.server.remote.HttpTransport;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.ByteBuffer;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import java.util.Map;
import java.util.SplittableRandom;
import java.util.concurrent.atomic.AtomicLong;
import java.util.concurrent.locks.LockSupport;

/// Times a server's operations on disks that clients have open, for `bench/serve`: FOLDER PROGRAM
/// ROUNDS LAYERS.
final class ServeBench {
  private static final long SIZE = 1L << 30;
  private static final int BLOCK = 4096;
  private static final int MANY = 1000;
  private static final int POOLS = 5;
  private static final int SNAPSHOTS = 100;

  private final Path folder;
  private final int rounds;
  private final List<NbdClient> clients = new ArrayList<>();

  private ServeBench(Path folder, int rounds) {
    this.folder = folder;
    this.rounds = rounds;
  }

  public static void main(String[] words) throws Exception {
    ServeBench bench = new ServeBench(Path.of(words[0]), Integer.parseInt(words[2]));
    bench.makeDisks(Integer.parseInt(words[3]));
    Process server =
        new ProcessBuilder(
                words[1],
                "serve",
                "--home",
                bench.home().toString(),
                "--listen",
                bench.folder.toString(),
                "*/*")
            .start();
    try {
      // The one line that it logs, once all can be used.
      server.errorReader().readLine();
      System.out.println("| | a few layers, or one disk | more | ratio |\n|---|---|---|---|");
      bench.depth(server);
      bench.clones("new", ", first verbs of the server");
      bench.snapshots();
      bench.groups();
      bench.clones("later", ", after those verbs");
      bench.manyClones();
      bench.pauses();
      for (NbdClient client : bench.clients) {
        client.close();
      }
    } finally {
      server.destroy();
      server.waitFor();
    }
  }

  private Path home() {
    return folder.resolve("home");
  }

  private void makeDisks(int layers) throws IOException {
    Files.createDirectories(home());
    SplittableRandom random = new SplittableRandom(7);
    try (Varve varve =
        Varve.open(EngineConfig.of(home(), SqliteCatalog.open(home().resolve("catalog.db"))))) {
      varve.pools().create(PoolSpec.virtual("p", folder.resolve("p")));
      for (String name : List.of("deep", "flat", "0", "1", "2", "3", "4", "5", "6", "7")) {
        varve.disks().create("p", name, DiskSpec.of(SIZE));
      }
      for (int i = 1; i < layers; i++) {
        write(varve, "p/deep", random);
        snapshot(varve, "p/deep", "s" + i);
      }
      write(varve, "p/flat", random);
      snapshot(varve, "p/flat", "s1");
      for (int i = 0; i < POOLS; i++) {
        varve.pools().create(PoolSpec.virtual("many" + i, folder.resolve("many" + i)));
        varve.disks().create("many" + i, "d", DiskSpec.of(SIZE));
        write(varve, "many" + i + "/d", random);
        snapshot(varve, "many" + i + "/d", "s1");
      }
    }
  }

  private static void snapshot(Varve varve, String disk, String name) {
    varve.snapshots().create(DiskAddress.parse(disk), name, SnapshotKindChoice.STORAGE);
  }

  private static void write(Varve varve, String disk, SplittableRandom random) {
    try (DiskSession session = varve.data().open(DiskAddress.parse(disk), true)) {
      for (int i = 0; i < 4; i++) {
        session.write(place(random), block(random));
      }
      session.flush();
    }
  }

  private static long place(SplittableRandom random) {
    return random.nextLong(SIZE / BLOCK) * BLOCK;
  }

  private static ByteBuffer block(SplittableRandom random) {
    byte[] bytes = new byte[BLOCK];
    random.nextBytes(bytes);
    return ByteBuffer.wrap(bytes);
  }

  /// A client has the disk from now on.
  private NbdClient open(String disk) throws IOException {
    NbdAddress address =
        NbdAddress.parse(
            "nbd+unix:///%s?socket=%s".formatted(disk, folder.resolve(ServeLink.DISKS)));
    NbdClient client = NbdClient.open(address, ClientOptions.readWrite().withConnections(1));
    clients.add(client);
    client.read(0, ByteBuffer.allocate(BLOCK));
    return client;
  }

  /// Milliseconds that a verb takes.
  private double post(String path, String body) throws IOException {
    long start = System.nanoTime();
    try (HttpTransport.Response response =
        HttpTransport.unix(folder.resolve(ServeLink.SOCKET), Duration.ofMinutes(5))
            .send("POST", "/api/v1" + path, Map.of(), body.getBytes(UTF_8))) {
      String answer = new String(response.body().readAllBytes(), UTF_8);
      if (response.status() / 100 != 2) {
        throw new IOException(path + ": " + answer);
      }
    }
    return millis(start);
  }

  private static double millis(long start) {
    return (System.nanoTime() - start) / 1e6;
  }

  private static String named(String name) {
    return "{\"name\":\"" + name + "\"}";
  }

  /// Before any other client has the disks.
  private void depth(Process server) throws IOException, InterruptedException {
    List<String> disks = List.of("p/flat", "p/deep");
    double[] memory = new double[2];
    ByteBuffer piece = ByteBuffer.allocateDirect(1 << 20);
    for (int side = 0; side < 2; side++) {
      NbdClient client = open(disks.get(side));
      for (long at = 0; at < SIZE; at += piece.capacity()) {
        client.read(at, piece.clear());
      }
      memory[side] = resident(server);
      leave();
    }
    System.out.printf(
        "| resident memory, once a client has read the whole disk | %.0f MiB | %.0f MiB | %.2f |%n",
        memory[0], memory[1], memory[1] / memory[0]);
    double[][] times = new double[2][rounds];
    for (int i = 0; i < rounds; i++) {
      for (int side = 0; side < 2; side++) {
        long start = System.nanoTime();
        open(disks.get(side));
        times[side][i] = millis(start);
        leave();
      }
    }
    row("the first client connects and reads", times);
  }

  /// Gives the server time to close the disk.
  private void leave() throws IOException, InterruptedException {
    clients.removeLast().close();
    Thread.sleep(100);
  }

  private static double resident(Process server) throws IOException {
    return Files.readAllLines(Path.of("/proc/" + server.pid() + "/status")).stream()
        .filter(line -> line.startsWith("VmRSS:"))
        .mapToDouble(line -> Long.parseLong(line.replaceAll("\\D", "")) / 1024.0)
        .sum();
  }

  /// The JVM compiles the code of verbs while it runs the first few hundred.
  private void clones(String prefix, String when) throws IOException {
    NbdClient flat = open("p/flat");
    NbdClient deep = open("p/deep");
    SplittableRandom random = new SplittableRandom(1);
    double[][] ofSnapshot = new double[2][rounds];
    double[][] ofDisk = new double[2][rounds];
    double[][] used = new double[2][rounds];
    for (int i = 0; i < rounds; i++) {
      for (int side = 0; side < 2; side++) {
        String disk = side == 0 ? "flat" : "deep";
        (side == 0 ? flat : deep).write(place(random), block(random));
        String path = "/pools/p/disks/" + disk;
        String name = prefix + "-" + disk + "-" + i;
        ofSnapshot[side][i] = post(path + "/snapshots/s1/clones", named(name + "-s"));
        ofDisk[side][i] = post(path + "/clones", named(name));
        long start = System.nanoTime();
        open("p/" + name);
        used[side][i] = ofDisk[side][i] + millis(start);
      }
    }
    row("fast clone of a snapshot" + when, ofSnapshot);
    row("fast clone of a disk that a client has open" + when, ofDisk);
    row("the same, until a client of the clone has read", used);
  }

  private void snapshots() throws IOException {
    NbdClient flat = open("p/flat");
    NbdClient deep = open("p/deep");
    SplittableRandom random = new SplittableRandom(2);
    double[][] times = new double[2][rounds];
    for (int i = 0; i < rounds; i++) {
      for (int side = 0; side < 2; side++) {
        (side == 0 ? flat : deep).write(place(random), block(random));
        String disk = side == 0 ? "flat" : "deep";
        times[side][i] = post("/pools/p/disks/" + disk + "/snapshots", named("more" + i));
      }
    }
    row("snapshot of a disk that a client has open", times);
  }

  private void groups() throws IOException {
    String all = "";
    for (int i = 0; i < 8; i++) {
      open("p/" + i);
      all += (i == 0 ? "" : ",") + "p/" + i;
    }
    String address = "{\"name\":\"%s\",\"address\":\"serve:%s#%s\"}";
    Path socket = folder.resolve(ServeLink.SOCKET);
    post("/vms", address.formatted("small", socket, "p/flat"));
    post("/vms", address.formatted("large", socket, all));
    double[][] times = new double[2][rounds];
    for (int i = 0; i < rounds; i++) {
      times[0][i] = post("/vms/small/snapshots", named("g" + i));
      times[1][i] = post("/vms/large/snapshots", named("g" + i));
    }
    row("snapshot of a VM's disks at one instant: 1 disk, 8 disks", times);
  }

  /// Each time in a pool of its own.
  private void manyClones() throws IOException {
    double[][] times = new double[2][POOLS];
    for (int i = 0; i < POOLS; i++) {
      open("many" + i + "/d");
      String path = "/pools/many" + i + "/disks/d/snapshots/s1/clones";
      times[0][i] = post(path, named("one"));
      times[1][i] = post(path, "{\"name\":\"c\",\"count\":" + MANY + "}");
    }
    row("fast clones of a snapshot: 1, " + MANY + " at once", times);
  }

  /// The longest write while a snapshot is taken. A thread that only sleeps shows for how long the
  /// machine ran nothing of this process meanwhile.
  private void pauses() throws IOException, InterruptedException {
    System.out.println(
        "\n"
            + "| 100 snapshots beside random writes | longest sleep of 0.2 ms | longest write |"
            + " ratio |\n"
            + "|---|---|---|---|");
    pauses("one client that sleeps after each", 1, true);
    pauses("one client at full speed", 1, false);
    pauses("four clients at full speed", 4, false);
  }

  private void pauses(String what, int writers, boolean sleeps)
      throws IOException, InterruptedException {
    String disk = "busy" + writers + sleeps;
    post("/pools/p/disks", "{\"name\":\"%s\",\"size\":\"%d\"}".formatted(disk, SIZE));
    List<Loop> loops = new ArrayList<>(List.of(new Loop(ServeBench::sleep, false)));
    double[][] times = new double[2][SNAPSHOTS];
    try {
      for (int i = 0; i < writers; i++) {
        NbdClient client = open("p/" + disk);
        SplittableRandom random = new SplittableRandom(i);
        ByteBuffer block = block(random);
        loops.add(new Loop(() -> client.write(place(random), block.duplicate()), sleeps));
      }
      Thread.sleep(2000);
      for (int i = 0; i < SNAPSHOTS; i++) {
        Thread.sleep(50);
        loops.forEach(Loop::longest);
        post("/pools/p/disks/" + disk + "/snapshots", named("b" + i));
        times[1][i] = loops.stream().skip(1).mapToDouble(Loop::longest).max().orElseThrow();
        times[0][i] = loops.getFirst().longest();
      }
    } finally {
      for (Loop each : loops) {
        each.end();
      }
    }
    row(what, times);
  }

  private static void sleep() {
    LockSupport.parkNanos(200_000);
  }

  private interface Step {
    void run() throws IOException;
  }

  /// A thread that times one step again and again.
  private static final class Loop {
    private final AtomicLong longest = new AtomicLong();
    private final AtomicLong ended = new AtomicLong();
    private final Thread thread;
    private volatile boolean ending;

    Loop(Step step, boolean sleeps) {
      thread = Thread.ofPlatform().start(() -> run(step, sleeps));
    }

    private void run(Step step, boolean sleeps) {
      try {
        while (!ending) {
          long start = System.nanoTime();
          step.run();
          longest.accumulateAndGet(System.nanoTime() - start, Math::max);
          ended.incrementAndGet();
          if (sleeps) {
            sleep();
          }
        }
      } catch (IOException e) {
        throw new UncheckedIOException(e);
      }
    }

    /// Milliseconds since the last call, with the step that is under way.
    double longest() {
      for (long now = ended.get(); ended.get() == now; sleep()) {
        if (!thread.isAlive()) {
          throw new IllegalStateException("a client has failed");
        }
      }
      return longest.getAndSet(0) / 1e6;
    }

    void end() throws InterruptedException {
      ending = true;
      thread.join();
    }
  }

  private static void row(String what, double[][] times) {
    System.out.printf(
        "| %s | %s | %s | %.2f |%n",
        what, text(times[0]), text(times[1]), median(times[1]) / median(times[0]));
  }

  private static String text(double[] times) {
    return "%.1f ms (%.1f)".formatted(median(times), Arrays.stream(times).max().orElseThrow());
  }

  private static double median(double[] values) {
    double[] sorted = values.clone();
    Arrays.sort(sorted);
    return sorted[sorted.length / 2];
  }
}
