// SPDX-License-Identifier: Apache-2.0

import io.varve.catalog.SqliteCatalog;
import io.varve.engine.DiskAddress;
import io.varve.engine.EngineConfig;
import io.varve.engine.Varve;
import io.varve.engine.model.DiskSpec;
import io.varve.engine.model.PoolSpec;
import io.varve.engine.model.SnapshotKindChoice;
import io.varve.engine.model.VmSnapshotOutcome;
import io.varve.engine.model.VmSnapshotSpec;
import io.varve.testkit.GuestSetup;
import io.varve.testkit.QemuGuest;
import java.io.BufferedReader;
import java.io.IOException;
import java.net.UnixDomainSocketAddress;
import java.nio.channels.Channels;
import java.nio.channels.SocketChannel;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import java.util.regex.Matcher;
import java.util.regex.Pattern;

/// What snapshots cost beside running VMs, for `bench/live`: FOLDER PROGRAM ROUNDS. Each part boots
/// a VM of its own with new disks.
final class LiveBench {
  private static final long DISK = 64 << 20;

  /// Long enough for the guest to tell of ten slowest writes.
  private static final Duration WINDOW = Duration.ofSeconds(1);

  private final Path folder;
  private final String program;
  private final int rounds;
  private int vms;

  private LiveBench(Path folder, String program, int rounds) {
    this.folder = folder;
    this.program = program;
    this.rounds = rounds;
  }

  public static void main(String[] words) throws IOException, InterruptedException {
    LiveBench bench = new LiveBench(Path.of(words[0]), words[1], Integer.parseInt(words[2]));
    try (Varve varve = bench.open()) {
      varve.pools().create(PoolSpec.virtual("p", bench.folder.resolve("pool")));
      System.out.println("| | without, or less | with, or more | ratio |\n|---|---|---|---|");
      for (int disks = 1; disks <= 2; disks++) {
        bench.slowestWrite(varve, disks);
      }
      bench.memory(varve);
      bench.quiesce(varve);
    }
    bench.commands();
  }

  private Varve open() throws IOException {
    Path home = Files.createDirectories(folder.resolve("home"));
    return Varve.open(EngineConfig.of(home, SqliteCatalog.open(home.resolve("catalog.db"))));
  }

  /// Disks of a new VM.
  private Path[] disks(Varve varve, int count) {
    vms++;
    Path[] files = new Path[count];
    for (int i = 0; i < count; i++) {
      files[i] = varve.disks().create("p", "vm" + vms + "-" + i, DiskSpec.of(DISK)).file();
    }
    return files;
  }

  private String known(Varve varve, QemuGuest guest) {
    String name = "vm" + vms;
    varve.vms().add(name, "qmp:" + guest.monitor(0));
    return name;
  }

  /// The slowest write in a second with a snapshot, and in one without.
  private void slowestWrite(Varve varve, int disks) throws IOException, InterruptedException {
    double[] without = new double[rounds];
    double[] with = new double[rounds];
    double[] switches = new double[rounds];
    try (QemuGuest guest =
        QemuGuest.boot(GuestSetup.on(disks(varve, disks)).withWords("times=1"))) {
      String vm = known(varve, guest);
      varve.vms().snapshot(vm, "warm", VmSnapshotSpec.PLAIN);
      for (int i = 0; i < rounds; i++) {
        without[i] = slowest(guest, () -> {});
        String name = "s" + i;
        List<VmSnapshotOutcome> taken = new ArrayList<>();
        with[i] =
            slowest(guest, () -> taken.add(varve.vms().snapshot(vm, name, VmSnapshotSpec.PLAIN)));
        switches[i] = millis(taken.getFirst().pause());
      }
    }
    row("slowest write in a second, %d disk(s)".formatted(disks), without, with);
    alone("the transaction, %d disk(s)".formatted(disks), switches);
  }

  private static double slowest(QemuGuest guest, Runnable work) throws InterruptedException {
    guest.awaitProgress();
    guest.forgetLines();
    long end = System.nanoTime() + WINDOW.toNanos();
    work.run();
    Thread.sleep(Duration.ofNanos(Math.max(0, end - System.nanoTime())));
    guest.awaitProgress();
    return guest.slowest() / 1000.0;
  }

  /// How long the VM stands for a snapshot with its memory, and for QEMU's own way to save it.
  private void memory(Varve varve) throws IOException {
    double[] floor = new double[rounds];
    double[] ours = new double[rounds];
    GuestSetup setup = GuestSetup.on(disks(varve, 1)).withMonitors(2).withArguments("-m", "256");
    try (QemuGuest guest = QemuGuest.boot(setup)) {
      String vm = known(varve, guest);
      for (int i = 0; i < rounds; i++) {
        guest.awaitProgress();
        Path file = folder.resolve("floor");
        floor[i] = new Floor(guest.monitor(1)).pause(file);
        Files.delete(file);
        guest.awaitProgress();
        VmSnapshotOutcome taken =
            varve.vms().snapshot(vm, "m" + i, new VmSnapshotSpec(false, true));
        if (!taken.troubles().isEmpty()) {
          throw new IllegalStateException(taken.troubles().toString());
        }
        ours[i] = millis(taken.pause());
        varve.snapshots().delete(DiskAddress.disk("p", "vm" + vms + "-0").at("m" + i));
      }
    }
    row("the VM stands: 256 MB of memory saved by QEMU alone; a snapshot with it", floor, ours);
  }

  /// How long a guest's file systems stay frozen.
  private void quiesce(Varve varve) throws IOException {
    double[] frozen = new double[rounds];
    try (QemuGuest guest = QemuGuest.boot(GuestSetup.on(disks(varve, 8)).withAgent())) {
      String vm = known(varve, guest);
      for (int i = 0; i < rounds; i++) {
        guest.awaitProgress();
        frozen[i] =
            millis(varve.vms().snapshot(vm, "q" + i, new VmSnapshotSpec(true, false)).pause());
      }
    }
    alone("the guest is frozen by --quiesce, 8 disks", frozen);
  }

  /// Whole processes of the packaged program.
  private void commands() throws IOException, InterruptedException {
    double[] one = new double[rounds];
    double[] eight = new double[rounds];
    double[] rest = new double[rounds];
    double[] runs = new double[rounds];
    Path[] small;
    Path[] large;
    try (Varve varve = open()) {
      small = disks(varve, 1);
      large = disks(varve, 8);
      varve.disks().create("p", "rest", DiskSpec.of(DISK));
      varve.snapshots().create(DiskAddress.disk("p", "rest"), "first", SnapshotKindChoice.AUTO);
    }
    try (QemuGuest a = QemuGuest.boot(GuestSetup.on(small));
        QemuGuest b = QemuGuest.boot(GuestSetup.on(large))) {
      command("vm", "add", "small", "qmp:" + a.monitor(0));
      command("vm", "add", "large", "qmp:" + b.monitor(0));
      for (int i = 0; i < rounds; i++) {
        one[i] = command("vm", "snapshot", "small@c" + i);
        eight[i] = command("vm", "snapshot", "large@c" + i);
        rest[i] = command("snapshot", "create", "p/rest@c" + i);
        runs[i] = command("snapshot", "create", "p/vm" + (vms - 1) + "-0@d" + i);
      }
    }
    row("varve vm snapshot: 1 disk, 8 disks", one, eight);
    row("varve snapshot create: disk at rest, disk of a running VM", rest, runs);
  }

  private double command(String... words) throws IOException, InterruptedException {
    List<String> command = new ArrayList<>(List.of(program, "--home", folder + "/home"));
    command.addAll(Arrays.asList(words));
    Path log = folder.resolve("log");
    long start = System.nanoTime();
    Process process =
        new ProcessBuilder(command).redirectErrorStream(true).redirectOutput(log.toFile()).start();
    if (process.waitFor() != 0) {
      throw new IllegalStateException(command + ": " + Files.readString(log));
    }
    return (System.nanoTime() - start) / 1e6;
  }

  private static double millis(Duration time) {
    return time.toNanos() / 1e6;
  }

  private static void row(String what, double[] less, double[] more) {
    System.out.printf(
        "| %s | %s | %s | %.2f |%n", what, text(less), text(more), median(more) / median(less));
  }

  private static void alone(String what, double[] times) {
    System.out.printf("| %s | | %s | |%n", what, text(times));
  }

  private static String text(double[] times) {
    return "%.1f ms (%.1f)".formatted(median(times), Arrays.stream(times).max().orElseThrow());
  }

  private static double median(double[] values) {
    double[] sorted = values.clone();
    Arrays.sort(sorted);
    return sorted[sorted.length / 2];
  }

  /// QEMU saves the memory of a VM by itself, as a program with a monitor and nothing else has it.
  private record Floor(Path monitor) {
    private static final Pattern PAGES = Pattern.compile("\"(?:normal|duplicate)\": ([1-9]\\d*)");

    double pause(Path file) throws IOException {
      try (SocketChannel channel = SocketChannel.open(UnixDomainSocketAddress.of(monitor));
          BufferedReader in =
              new BufferedReader(Channels.newReader(channel, StandardCharsets.UTF_8))) {
        in.readLine();
        ask(channel, in, "{'execute':'qmp_capabilities'}");
        capability(channel, in, true);
        long start = System.nanoTime();
        ask(channel, in, "{'execute':'stop'}");
        ask(channel, in, "{'execute':'migrate','arguments':{'uri':'file:" + file + "'}}");
        while (!look(channel, in).find()) {
          Thread.onSpinWait();
        }
        ask(channel, in, "{'execute':'cont'}");
        double pause = (System.nanoTime() - start) / 1e6;
        while (!ask(channel, in, "{'execute':'query-migrate'}").contains("completed")) {
          Thread.onSpinWait();
        }
        capability(channel, in, false);
        return pause;
      }
    }

    private static Matcher look(SocketChannel channel, BufferedReader in) throws IOException {
      return PAGES.matcher(ask(channel, in, "{'execute':'query-migrate'}"));
    }

    private static void capability(SocketChannel channel, BufferedReader in, boolean on)
        throws IOException {
      ask(
          channel,
          in,
          "{'execute':'migrate-set-capabilities','arguments':{'capabilities':["
              + "{'capability':'background-snapshot','state':"
              + on
              + "}]}}");
    }

    private static String ask(SocketChannel channel, BufferedReader in, String order)
        throws IOException {
      channel.write(StandardCharsets.UTF_8.encode(order.replace('\'', '"') + "\n"));
      for (String line = in.readLine(); line != null; line = in.readLine()) {
        if (line.startsWith("{\"return\"")) {
          return line;
        }
        if (line.startsWith("{\"error\"")) {
          throw new IOException(order + ": " + line);
        }
      }
      throw new IOException("QEMU has ended");
    }
  }
}
