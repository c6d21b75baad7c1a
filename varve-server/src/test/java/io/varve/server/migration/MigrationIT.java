// SPDX-License-Identifier: Apache-2.0
package io.varve.server.migration;

import static io.varve.server.migration.MigrationBed.at;
import static java.nio.charset.StandardCharsets.UTF_8;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.varve.api.ApiException;
import io.varve.api.Channel;
import io.varve.api.Observer;
import io.varve.api.Operation;
import io.varve.api.migration.AbortMigration;
import io.varve.api.migration.BeginMaintenance;
import io.varve.api.migration.EndMaintenance;
import io.varve.api.migration.FinishMigration;
import io.varve.api.migration.ListMigrations;
import io.varve.api.migration.MigrateVm;
import io.varve.api.migration.MigratedVm;
import io.varve.api.migration.MigrationOperations;
import io.varve.api.migration.PeerMigrationOperations;
import io.varve.api.migration.PeerMigrationOperations.Handover;
import io.varve.api.migration.PeerMigrationOperations.MigrationRequest;
import io.varve.api.migration.PreparedMigration;
import io.varve.engine.VarveException;
import io.varve.engine.model.SnapshotKindChoice;
import io.varve.engine.model.VmSnapshotSpec;
import io.varve.engine.serve.Attachment;
import io.varve.engine.serve.ExportControl;
import io.varve.engine.serve.VhostSockets;
import io.varve.engine.view.Internals;
import io.varve.engine.vm.GuestPhase;
import io.varve.image.storage.ImageUse;
import io.varve.nbd.ClientOptions;
import io.varve.nbd.NbdAddress;
import io.varve.nbd.NbdClient;
import io.varve.ops.auth.Caller;
import io.varve.server.client.ServeLink;
import io.varve.server.cluster.ClusterBed;
import io.varve.server.cluster.ClusterBed.Node;
import io.varve.testkit.QemuTools;
import io.varve.testkit.vhost.BlockDriver;
import io.varve.testkit.vhost.VhostFrontEnd;
import java.io.ByteArrayOutputStream;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.UUID;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.concurrent.Future;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.concurrent.atomic.AtomicLong;
import java.util.concurrent.locks.LockSupport;
import java.util.function.IntSupplier;
import java.util.stream.IntStream;
import java.util.stream.Stream;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;

/// Migrates served disks whose guests are NBD clients, and the files of QEMUs without a guest.
@Timeout(300)
@Tag("cluster")
class MigrationIT {
  private static final int BLOCK = 4096;

  @TempDir static Path root;
  private static MigrationBed bed;
  private static Node h1;
  private static Node h2;
  private static Node h3;

  private final List<NbdClient> clients = new ArrayList<>();
  private final List<Process> processes = new ArrayList<>();

  @BeforeAll
  static void start() throws IOException {
    bed = new MigrationBed(root, root.resolve("pool"));
    h1 = bed.h1;
    h2 = bed.h2;
    h3 = bed.h3;
  }

  @AfterAll
  static void stop() throws IOException {
    if (bed != null) {
      bed.close();
    }
  }

  @AfterEach
  void endGuests() throws InterruptedException {
    for (NbdClient client : clients) {
      try {
        client.close();
      } catch (IOException _) {
        // Its server has ended the connection.
      }
    }
    for (Process process : processes) {
      process.destroyForcibly().waitFor();
    }
  }

  private NbdClient connect(Node host, String disk) throws IOException {
    String uri = "nbd+unix:///p/%s?socket=%s".formatted(disk, host.server().socket());
    clients.add(
        NbdClient.open(NbdAddress.parse(uri), ClientOptions.readWrite().withConnections(1)));
    return clients.getLast();
  }

  /// A VM on h1 with the same name as its first disk. Returns that disk's client.
  private NbdClient servedVm(String... disks) throws IOException {
    List<NbdClient> connected = new ArrayList<>();
    for (String disk : disks) {
      bed.createDisk(disk);
      h1.server().exports().attach("p/" + disk);
      connected.add(connect(h1, disk));
    }
    String address = ServeLink.address(h1.sockets) + "#p/" + String.join(",p/", disks);
    h1.varve().vms().add(disks[0], address);
    return connected.getFirst();
  }

  private static void write(NbdClient client, int block, int value) throws IOException {
    client.write((long) block * BLOCK, ByteBuffer.allocate(BLOCK).putInt(0, value));
  }

  private static int read(NbdClient client, int block) throws IOException {
    ByteBuffer data = ByteBuffer.allocate(BLOCK);
    client.read((long) block * BLOCK, data);
    return data.getInt(0);
  }

  private static int stored(String snapshot, int block) {
    ByteArrayOutputStream out = new ByteArrayOutputStream();
    h3.varve().data().read(at(snapshot), (long) block * BLOCK, 4, out);
    return ByteBuffer.wrap(out.toByteArray()).getInt();
  }

  private static void snapshot(Node host, String disk, String name) {
    host.varve().snapshots().create(at(disk), name, SnapshotKindChoice.AUTO);
  }

  private static PreparedMigration prepare(String vm) {
    return h3.call(MigrationOperations.PREPARE, new MigrateVm(vm, "h2"));
  }

  private static MigratedVm finish(String vm) {
    return h3.call(MigrationOperations.FINISH, new FinishMigration(vm, null));
  }

  private static void abort(String vm, boolean force) {
    h3.call(MigrationOperations.ABORT, new AbortMigration(vm, force));
  }

  private static String cure(Throwable e) {
    return e instanceof ApiException api ? api.problem().cure() : ((VarveException) e).cure();
  }

  @Test
  void aVhostGuestIsRelayedAndKeepsItsConnection() throws IOException {
    bed.createDisk("vu");
    try (VhostFrontEnd source =
        VhostFrontEnd.start(h1.server().exports().attach("p/vu").vhostSocket())) {
      h1.varve().vms().add("vu", ServeLink.address(h1.sockets) + "#p/vu");
      source.disk().write(0, BlockDriver.filled(1, BLOCK)).data();
      prepare("vu");

      Path socket = VhostSockets.path(h2.server().socket(), at("vu"));
      try (VhostFrontEnd target = VhostFrontEnd.start(socket)) {
        source.pause();
        BlockDriver disk = target.disk();
        assertThat(disk.read(0, BLOCK).data()).isEqualTo(BlockDriver.filled(1, BLOCK));
        List<BlockDriver.Request> writes =
            IntStream.range(0, 32)
                .mapToObj(i -> disk.write(8L * i, BlockDriver.filled(2 + i, BLOCK)))
                .toList();
        finish("vu");

        for (int i = 0; i < writes.size(); i++) {
          assertThat(writes.get(i).await()).isEqualTo(BlockDriver.OK);
          assertThat(disk.read(8L * i, BLOCK).data()).isEqualTo(BlockDriver.filled(2 + i, BLOCK));
        }
        assertThat(bed.owner("vu")).startsWith("h2");
        target.connect();
        assertThat(disk.read(0, BLOCK).data()).isEqualTo(BlockDriver.filled(2, BLOCK));
      }
    }
  }

  @Test
  void aWritingClientKeepsItsConnectionAndItsWrites() throws Exception {
    NbdClient source = servedVm("a", "a-data");
    NbdClient sourceData = clients.getLast();
    write(source, 0, 1);
    assertThatThrownBy(() -> connect(h2, "a")).isInstanceOf(IOException.class);

    UUID id = prepare("a").migration().id();
    assertThat(prepare("a").migration().id()).isEqualTo(id);
    NbdClient target = connect(h2, "a");
    write(source, 0, 2);
    assertThat(read(target, 0)).isEqualTo(2);
    snapshot(h1, "a", "during");
    assertThat(bed.owner("a")).isEqualTo("h1 MOVING");

    write(target, 0, 3);
    assertThatThrownBy(() -> write(source, 0, 4)).isInstanceOf(IOException.class);
    assertThatThrownBy(() -> write(sourceData, 0, 4)).isInstanceOf(IOException.class);
    assertThatThrownBy(() -> abort("a", false))
        .satisfies(e -> assertThat(cure(e)).contains("varve vm migrate a --finish"));

    AtomicInteger written = new AtomicInteger();
    AtomicLong slowest = new AtomicLong();
    AtomicBoolean done = new AtomicBoolean();
    try (ExecutorService guest = Executors.newSingleThreadExecutor()) {
      Future<?> writer =
          guest.submit(() -> {
            for (int n = 1; !done.get(); n++) {
              long start = System.nanoTime();
              write(target, 1 + n % 1000, n);
              slowest.accumulateAndGet(System.nanoTime() - start, Math::max);
              written.set(n);
              LockSupport.parkNanos(1_000_000);
            }
            return null;
          });
      try {
        MigratedVm moved = finish("a");
        assertThat(moved.disks()).containsExactly("p/a", "p/a-data");
        int before = written.get();
        ClusterBed.await("more writes", () -> written.get() > before + 10 || writer.isDone());
        System.out.printf(
            "hand-over %d us, slowest write %d us%n", moved.pauseMicros(), slowest.get() / 1000);
      } finally {
        done.set(true);
      }
      writer.get();
    }

    assertThat(bed.owner("a")).isEqualTo("h2 OPEN");
    assertThat(bed.owner("a-data")).isEqualTo("h2 OPEN");
    assertThat(Internals.of(h1.varve()).migratingGuests().find("a")).isNull();
    // Without a hypervisor, the snapshot includes only open disks. A client keeps this one open.
    connect(h2, "a-data");
    h2.varve().vms().snapshot("a", "after", VmSnapshotSpec.PLAIN);
    assertThat(stored("a@during", 0)).isEqualTo(2);
    assertThat(stored("a@after", 0)).isEqualTo(3);
    for (int n = Math.max(1, written.get() - 999); n <= written.get(); n++) {
      assertThat(read(target, 1 + n % 1000)).isEqualTo(n);
    }
    assertThatThrownBy(() -> connect(h1, "a")).isInstanceOf(IOException.class);
  }

  @Test
  void relayedRequestsOverlap() throws IOException {
    servedVm("o");
    // Keeps the requests waiting on the source.
    Internals.of(h1.varve()).diskHost().changeSettings(at("o"), settings -> settings.withIops(20));
    prepare("o");
    IntSupplier streams =
        () ->
            h1.server().exports().list().stream()
                .filter(export -> export.disk().equals("p/o"))
                .mapToInt(ExportControl.Export::clients)
                .sum();
    try (VhostFrontEnd target =
        VhostFrontEnd.start(VhostSockets.path(h2.server().socket(), at("o")))) {
      int before = streams.getAsInt();
      List<BlockDriver.Request> reads =
          Stream.generate(() -> target.disk().read(0, BLOCK)).limit(16).toList();

      for (BlockDriver.Request read : reads) {
        assertThat(read.data()).containsOnly(0);
      }
      assertThat(streams.getAsInt()).isGreaterThan(before + 1);
    }
    abort("o", false);
  }

  @Test
  void anAbortLeavesTheSourceItsDiskAndFailsTheTarget() throws IOException {
    NbdClient source = servedVm("b");
    prepare("b");
    NbdClient target = connect(h2, "b");
    assertThatThrownBy(() -> connect(h3, "b")).isInstanceOf(IOException.class);
    assertThatThrownBy(() -> h3.call(MigrationOperations.PREPARE, new MigrateVm("b", "h3")))
        .hasMessageContaining("already migrating to host 'h2'");

    abort("b", false);

    assertThatThrownBy(() -> write(target, 0, 9)).isInstanceOf(IOException.class);
    write(source, 1, 1);
    assertThat(read(source, 0)).isZero();
    assertThat(bed.owner("b")).isEqualTo("h1 OPEN");
    assertThatThrownBy(() -> finish("b")).hasMessageContaining("it is on host 'h1'");
  }

  @Test
  void aForcedAbortTakesTheDiskFromBothGuests() throws IOException {
    NbdClient source = servedVm("c");
    prepare("c");
    NbdClient target = connect(h2, "c");
    write(target, 0, 1);

    abort("c", true);

    assertThatThrownBy(() -> write(target, 0, 2)).isInstanceOf(IOException.class);
    assertThatThrownBy(() -> write(source, 0, 3)).isInstanceOf(IOException.class);
    assertThatThrownBy(() -> connect(h1, "c")).isInstanceOf(IOException.class);
    assertThat(stored("c", 0)).isEqualTo(1);
  }

  private static <Q extends Record> void step(Operation<Q, ?> operation, Q request) {
    h2.cluster()
        .peer(h1.member(), Caller.trusted("test", Channel.SOCKET), UUID.randomUUID().toString())
        .call(operation, request, Observer.NONE);
  }

  /// VM `rN` has had N of the source's steps when both servers stop.
  @Test
  void aRestartOfBothServersAfterAnyStepLosesNothing() throws IOException {
    List<NbdClient> targets = new ArrayList<>();
    for (int steps = 0; steps <= 3; steps++) {
      String vm = "r" + steps;
      servedVm(vm);
      MigrationRequest migration = new MigrationRequest(prepare(vm).migration().id());
      targets.add(connect(h2, vm));
      write(targets.getLast(), 0, 10 + steps);
      if (steps >= 1) {
        step(PeerMigrationOperations.ARRIVE, migration);
      }
      if (steps >= 2) {
        h2.server().exports().ensure(at(vm));
        Internals.of(h2.varve())
            .migratingGuests()
            .connect(vm, ServeLink.address(h2.sockets) + "#p/" + vm);
        step(PeerMigrationOperations.UNREGISTER, migration);
      }
      if (steps >= 3) {
        Attachment.Owner self =
            Internals.of(h2.varve()).migrations().self(ServeLink.address(h2.sockets));
        step(
            PeerMigrationOperations.HAND_OVER,
            new Handover(migration.migration(), self.boot(), self.server(), List.of()));
      }
    }

    bed.restart(h1);
    for (NbdClient target : targets) {
      write(target, 1, 7);
    }
    NbdClient stale = connect(h1, "r0");
    assertThatThrownBy(() -> write(stale, 0, 99)).isInstanceOf(IOException.class);
    bed.restart(h2);

    for (int steps = 0; steps <= 3; steps++) {
      String vm = "r" + steps;
      NbdClient target = connect(h2, vm);
      if (steps < 3) {
        assertThat(bed.owner(vm)).isEqualTo("h1 MOVING");
        finish(vm);
      }
      assertThat(bed.owner(vm)).isEqualTo("h2 OPEN");
      assertThat(List.of(read(target, 0), read(target, 1))).containsExactly(10 + steps, 7);
      assertThat(h2.varve().vms().snapshot(vm, "s", VmSnapshotSpec.PLAIN).disks()).hasSize(1);
    }
  }

  @Test
  void aGuestDoesNotContinueOnADiskThatWasTakenFromTheSource() throws IOException {
    servedVm("d");
    prepare("d");
    NbdClient target = connect(h2, "d");
    write(target, 0, 1);

    Internals.of(h3.varve()).diskHost().attachments().revoke(at("d"));

    assertThatThrownBy(() -> write(target, 0, 2)).isInstanceOf(IOException.class);
    assertThat(h3.call(MigrationOperations.LIST, new ListMigrations()))
        .noneMatch(each -> "d".equals(each.vm()));
  }

  /// A QEMU whose firmware only holds the disk, with a monitor for Varve and one for the test.
  private Process qemu(String name, String drive, String... more) throws IOException {
    QemuTools.require();
    List<String> command =
        new ArrayList<>(
            List.of("qemu-system-x86_64 -accel tcg -m 16 -nodefaults -display none".split(" ")));
    command.addAll(List.of("-drive", drive + ",if=none,id=d", "-device", "virtio-blk,drive=d"));
    command.addAll(List.of("-qmp", "unix:" + monitor(name) + ",server=on,wait=off"));
    command.addAll(List.of("-monitor", "stdio"));
    command.addAll(List.of(more));
    Path log = root.resolve(name + ".log");
    Process process =
        new ProcessBuilder(command).redirectErrorStream(true).redirectOutput(log.toFile()).start();
    processes.add(process);
    ClusterBed.await("QEMU starts", () -> phase(name) != GuestPhase.OFF || !process.isAlive());
    assertThat(process.isAlive()).as(Files.readString(log)).isTrue();
    return process;
  }

  private static Path monitor(String name) {
    return h3.sockets.resolve(name + ".qmp");
  }

  private static GuestPhase phase(String name) {
    return Internals.of(h3.varve()).migratingGuests().phase("qmp:" + monitor(name));
  }

  private static void type(Process qemu, String command) throws IOException {
    qemu.getOutputStream().write((command + "\n").getBytes(UTF_8));
    qemu.getOutputStream().flush();
  }

  private static String served(Node host, String disk) {
    return "format=raw,file=nbd+unix:///p/%s?socket=%s".formatted(disk, host.server().socket());
  }

  @Test
  void aFileGetsNoSnapshotUntilItsGuestHasArrived() throws IOException {
    Path file = bed.createDisk("f");
    qemu("cached", "format=qcow2,file=" + bed.createDisk("cached"));
    h1.varve().vms().add("cached", "qmp:" + monitor("cached"));
    assertThatThrownBy(() -> h1.call(MigrationOperations.PREPARE, new MigrateVm("cached", "h2")))
        .hasMessageContaining("page cache");
    Process source = qemu("f1", "format=qcow2,cache=none,file=" + file);
    h1.varve().vms().add("f", "qmp:" + monitor("f1"));
    String memory = "unix:" + h3.sockets.resolve("f.memory");

    PreparedMigration prepared = h1.call(MigrationOperations.PREPARE, new MigrateVm("f", "h2"));
    qemu("f2", "format=qcow2,file=" + prepared.files().get("p/f"), "-incoming", memory);
    FinishMigration finish = new FinishMigration("f", "qmp:" + monitor("f2"));

    assertThatThrownBy(() -> h1.varve().vms().snapshot("f", "s", VmSnapshotSpec.PLAIN))
        .satisfies(e -> assertThat(cure(e)).contains("varve vm migrate f --abort"));
    assertThatThrownBy(() -> h3.call(MigrationOperations.FINISH, finish))
        .hasMessageContaining("has no running guest");
    type(source, "migrate " + memory);
    ClusterBed.await("it arrives", () -> phase("f2") == GuestPhase.RUNNING);
    ClusterBed.await("it has left", () -> phase("f1") == GuestPhase.DEPARTED);
    assertThatThrownBy(() -> abort("f", false)).hasMessageContaining("has left host 'h1'");
    h3.call(MigrationOperations.FINISH, finish);

    h2.varve().vms().snapshot("f", "s", VmSnapshotSpec.PLAIN);
    assertThat(bed.owner("f")).isEqualTo("h2 OPEN");
    assertThat(h2.varve().snapshots().show(at("f@s")).file()).isEqualTo(file);
    assertThat(ImageUse.of(file).written()).isFalse();
  }

  @Test
  void aSecondCopyOfARunningGuestCannotWrite() throws IOException {
    bed.createDisk("g");
    h1.server().exports().attach("p/g");
    qemu("g1", served(h1, "g"));
    h1.varve().vms().add("g", "qmp:" + monitor("g1"));
    prepare("g");
    NbdClient copy = connect(h2, "g");

    assertThatThrownBy(() -> write(copy, 0, 1)).isInstanceOf(IOException.class);

    assertThat(bed.owner("g")).isEqualTo("h1 OPEN");
    NbdClient source = connect(h1, "g");
    write(source, 1, 1);
    assertThat(read(source, 0)).isZero();
  }

  @Test
  void aServedDiskFollowsAnUnannouncedMigration() throws IOException, InterruptedException {
    bed.createDisk("u");
    h1.server().exports().attach("p/u");
    h2.server().exports().add("p/u");
    Process source = qemu("u1", served(h1, "u"));
    String memory = "unix:" + h3.sockets.resolve("u.memory");
    assertThatThrownBy(() -> connect(h2, "u")).hasMessageContaining("h1");

    Process abandoned = qemu("u2", served(h2, "u"), "-incoming", "defer");
    assertThat(bed.owner("u")).isEqualTo("h1 MOVING");
    abandoned.destroyForcibly().waitFor();
    bed.awaitOwner("u", "h1 OPEN");

    Process target = qemu("u3", served(h2, "u"), "-incoming", memory);
    type(source, "migrate " + memory);
    ClusterBed.await("it arrives", () -> phase("u3") == GuestPhase.RUNNING);
    type(target, "qemu-io d \"write -P 5 0 4k\"");
    bed.awaitOwner("u", "h2 OPEN");
    ClusterBed.await(
        "h2 has it open",
        () ->
            h2.server().exports().list().stream()
                .anyMatch(each -> each.disk().equals("p/u") && each.clients() == 1));
    snapshot(h2, "u", "s");
    assertThat(stored("u@s", 0)).isEqualTo(0x05050505);
  }

  @Test
  void maintenanceNamesWhatIsLeftAndKeepsMigrationsAway() throws IOException {
    servedVm("m");
    try {
      assertThatThrownBy(() ->
              h3.call(MigrationOperations.BEGIN_MAINTENANCE, new BeginMaintenance("h1", null)))
          .hasMessageContaining("VM 'm' is not a libvirt domain");
      assertThat(h1.member().maintenance()).isTrue();
      h1.call(MigrationOperations.BEGIN_MAINTENANCE, new BeginMaintenance("h3", null));
      assertThatThrownBy(() -> h1.call(MigrationOperations.PREPARE, new MigrateVm("m", "h3")))
          .satisfies(e -> assertThat(cure(e)).endsWith("varve host maintenance h3 --end"));
    } finally {
      h2.call(MigrationOperations.END_MAINTENANCE, new EndMaintenance("h1"));
      h2.call(MigrationOperations.END_MAINTENANCE, new EndMaintenance("h3"));
    }
    assertThat(h1.member().maintenance()).isFalse();
  }
}
