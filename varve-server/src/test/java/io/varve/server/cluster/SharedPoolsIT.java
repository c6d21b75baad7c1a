// SPDX-License-Identifier: Apache-2.0
package io.varve.server.cluster;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.varve.api.ApiException;
import io.varve.api.Channel;
import io.varve.api.Client;
import io.varve.api.Observer;
import io.varve.api.Role;
import io.varve.api.audit.AuditOperations;
import io.varve.api.audit.ReadAudit;
import io.varve.api.clone.CloneOperations;
import io.varve.api.clone.FastClone;
import io.varve.api.cluster.ClusterOperations;
import io.varve.api.cluster.ShowCluster;
import io.varve.api.copy.CopyOperations;
import io.varve.api.copy.SendDisks;
import io.varve.api.disk.CreateDisk;
import io.varve.api.disk.DiskOperations;
import io.varve.api.disk.DiskRequest;
import io.varve.api.disk.ExportDisk;
import io.varve.api.doctor.DoctorOperations;
import io.varve.api.doctor.ExaminePool;
import io.varve.api.doctor.Finding;
import io.varve.api.export.AttachDisk;
import io.varve.api.export.ExportOperations;
import io.varve.api.job.JobState;
import io.varve.api.metrics.MetricsOperations;
import io.varve.api.metrics.ReadMetrics;
import io.varve.api.pool.CreatePool;
import io.varve.api.pool.IoMode;
import io.varve.api.pool.IoModeSetting;
import io.varve.api.pool.PoolOperations;
import io.varve.api.pool.PoolRequest;
import io.varve.api.schedule.RunUpkeep;
import io.varve.api.schedule.ScheduleOperations;
import io.varve.api.schedule.SetSchedule;
import io.varve.api.sharing.SharePool;
import io.varve.api.sharing.SharingOperations;
import io.varve.api.sharing.UnsharePool;
import io.varve.api.snapshot.CreateSnapshot;
import io.varve.api.snapshot.DeleteSnapshots;
import io.varve.api.snapshot.RequestedKind;
import io.varve.api.snapshot.SnapshotOperations;
import io.varve.api.vm.AddVm;
import io.varve.api.vm.ListVms;
import io.varve.api.vm.SnapshotVm;
import io.varve.api.vm.Vm;
import io.varve.api.vm.VmOperations;
import io.varve.api.vm.VmStatus;
import io.varve.engine.DiskAddress;
import io.varve.engine.model.DiskSpec;
import io.varve.engine.model.PoolSpec;
import io.varve.engine.model.SnapshotKindChoice;
import io.varve.engine.model.SnapshotView;
import io.varve.engine.view.Internals;
import io.varve.nbd.ClientOptions;
import io.varve.nbd.NbdAddress;
import io.varve.nbd.NbdClient;
import io.varve.ops.auth.Caller;
import io.varve.server.cluster.ClusterBed.Node;
import java.io.ByteArrayInputStream;
import java.io.ByteArrayOutputStream;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.ByteBuffer;
import java.nio.file.Files;
import java.nio.file.NoSuchFileException;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import java.util.Set;
import java.util.UUID;
import java.util.concurrent.CompletableFuture;
import java.util.stream.Stream;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.MethodOrderer;
import org.junit.jupiter.api.Order;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.TestInstance;
import org.junit.jupiter.api.TestMethodOrder;
import org.junit.jupiter.api.io.TempDir;

/// One cluster with a shared pool, from two hosts to three and then to no majority. The tests build
/// on each other.
@Tag("interop")
@TestInstance(TestInstance.Lifecycle.PER_CLASS)
@TestMethodOrder(MethodOrderer.OrderAnnotation.class)
@Tag("cluster")
class SharedPoolsIT {

  private static final int MIB = 1 << 20;

  private Path folder;
  private ClusterBed bed;
  private Node h1;
  private Node h2;
  private Node h3;
  private NbdClient guest;
  private Process qemu;

  @BeforeAll
  void start(@TempDir Path temporary) throws IOException {
    folder = temporary;
    bed = ClusterBed.of(folder, 2);
    h1 = bed.host(1);
    h2 = bed.host(2);
    h1.awaitSeeing(h2, true);
  }

  @AfterAll
  void stop() throws IOException {
    if (qemu != null) {
      qemu.destroyForcibly().onExit().join();
    }
    try (ClusterBed _ = bed;
        NbdClient _ = guest) {
      guest = null;
    }
  }

  private static CreatePool shared(String name, Path path) {
    return new CreatePool(name, path.toString(), null, null, false, true, false);
  }

  private static CreateSnapshot snapshot(String disk, String name) {
    return new CreateSnapshot("main", disk, name, RequestedKind.STORAGE, null, null);
  }

  private static DiskAddress at(String address) {
    return DiskAddress.parse("main/" + address);
  }

  private List<String> snapshots(String disk) {
    return h1.varve().snapshots().list(at(disk)).stream().map(SnapshotView::name).toList();
  }

  private static NbdClient connect(Node host, String disk) throws IOException {
    host.call(ExportOperations.ATTACH, new AttachDisk("main/" + disk, null, false, false));
    String uri = "nbd+unix:///main/%s?socket=%s".formatted(disk, host.server().socket());
    return NbdClient.open(NbdAddress.parse(uri), ClientOptions.readWrite());
  }

  private static byte[] filled(int length, int value) {
    byte[] bytes = new byte[length];
    Arrays.fill(bytes, (byte) value);
    return bytes;
  }

  private void guestWrites(int value) throws IOException {
    guest.write(0, ByteBuffer.wrap(filled(4096, value)));
  }

  private static void refused(Runnable call, String code, String text) {
    assertThatThrownBy(call::run)
        .isInstanceOfSatisfying(
            ApiException.class,
            e -> {
              assertThat(e.problem().detail() + " " + e.problem().cure()).contains(text);
              assertThat(e.problem().code()).isEqualTo(code);
            });
  }

  private static Vm vm(Node host) {
    return host.call(VmOperations.LIST, new ListVms(null, null, null, null)).vms().getFirst();
  }

  @Test
  @Order(1)
  void everyHostMayCreateThePoolAndTwoHostsHaveNoStorageSnapshots() {
    CreatePool create = shared("main", folder.resolve("main"));
    var other = CompletableFuture.supplyAsync(() -> h2.command(PoolOperations.CREATE, create));
    assertThat(h1.command(PoolOperations.CREATE, create).pool().id())
        .isEqualTo(other.join().pool().id());
    assertThat(h1.command(PoolOperations.CREATE, create).sharedBy())
        .hasSize(2)
        .allMatch(host -> host.path() != null);
    refused(
        () -> h2.command(PoolOperations.CREATE, shared("main", folder.resolve("unmounted"))),
        "pool-exists",
        "Mount its file system");
    assertThat(folder.resolve("unmounted")).doesNotExist();
    assertThat(h2.call(PoolOperations.SHOW, new PoolRequest("main")).ioMode())
        .isEqualTo(new IoModeSetting(IoMode.DEFAULT, IoMode.DIRECT));

    h1.varve().disks().create("main", "a", DiskSpec.of(8 * MIB));
    refused(
        () -> h2.command(SnapshotOperations.CREATE, snapshot("a", "s")),
        "not-allowed-here",
        "two hosts");
  }

  @Test
  @Order(2)
  void aThirdHostGetsThePoolAndLiftsTheRefusal() throws IOException {
    h3 = bed.add();
    h3.join(h1, false);

    h2.command(SnapshotOperations.CREATE, snapshot("a", "rest"));
    ClusterBed.await(
        "h3 adds the pool", () -> !Internals.of(h3.varve()).sharedPools().list().isEmpty());

    h3.varve().pools().create(PoolSpec.virtual("old", folder.resolve("old")));
    h3.command(SharingOperations.SHARE, new SharePool("old", false));
    assertThat(h1.varve().pools().show("old").hosts()).containsExactly("h1", "h2", "h3");
    h3.command(SharingOperations.UNSHARE, new UnsharePool("old"));
  }

  @Test
  @Order(3)
  void aRequestRunsOnceOnTheOwnerAsItsCaller() throws IOException {
    guest = connect(h2, "a");
    guestWrites(1);

    h1.command(SnapshotOperations.CREATE, snapshot("a", "forwarded"));
    Caller bot = new Caller("bot", Role.OPERATOR, Set.of("main"), Channel.NETWORK);
    Client twice = h3.cluster().peer(h2.member(), bot, UUID.randomUUID().toString());
    twice.call(SnapshotOperations.CREATE, snapshot("a", "once"), Observer.NONE);
    twice.call(SnapshotOperations.CREATE, snapshot("a", "once"), Observer.NONE);
    Client mistaken = h3.cluster().peer(h1.member(), bot, UUID.randomUUID().toString());
    refused(
        () -> mistaken.call(SnapshotOperations.CREATE, snapshot("a", "no"), Observer.NONE),
        "wrong-owner",
        "h2");

    assertThat(snapshots("a")).containsExactly("rest", "forwarded", "once");
    assertThat(
            h2.call(
                    AuditOperations.READ,
                    new ReadAudit(null, null, null, null, "ann", null, null, false))
                .records())
        .anyMatch(record -> record.subject().equals("main/a@forwarded"));
    assertThat(h3.command(DiskOperations.SHOW_PATH, new DiskRequest("main", "a"))).isNotNull();
    assertThat(h3.call(MetricsOperations.READ, new ReadMetrics()))
        .filteredOn(gauge -> gauge.name().equals("varve_disk_owner_up"))
        .singleElement()
        .asString()
        .contains("host=h2");
    assertThat(h3.command(ClusterOperations.SHOW, new ShowCluster(true)).owners())
        .extracting(each -> each.disk() + " " + each.owner().host())
        .containsExactly("main/a h2");
    assertThat(h3.call(DiskOperations.SHOW, new DiskRequest(null, "a")).owner().host())
        .isEqualTo("h2");
  }

  @Test
  @Order(4)
  void exportsAndReplicasReadASnapshotThatTheOwnerTakes() throws IOException {
    guestWrites(2);
    Path file = folder.resolve("a.raw");
    h1.command(
        DiskOperations.EXPORT,
        new ExportDisk(null, "a", null, file.toString(), "raw", false, null));
    assertThat(Files.readAllBytes(file)).startsWith(filled(4096, 2));
    assertThat(snapshots("a")).hasSize(3);

    guestWrites(3);
    h1.varve().pools().create(PoolSpec.virtual("local", folder.resolve("local")));
    h1.command(
        CopyOperations.SEND, new SendDisks("main/a", "local", false, false, null, false, false));
    ByteArrayOutputStream replica = new ByteArrayOutputStream();
    h1.varve().data().read(DiskAddress.parse("local/a"), 0, 4096, replica);
    assertThat(replica.toByteArray()).isEqualTo(filled(4096, 3));
  }

  @Test
  @Order(5)
  void clonesRunOnOtherHostsWhileTheirTemplateIsMerged() throws IOException {
    h1.varve().disks().create("main", "template", DiskSpec.of(8 * MIB));
    for (int i = 0; i < 2; i++) {
      var data = new ByteArrayInputStream(filled(MIB, i + 1));
      h1.varve().data().write(at("template"), (long) i * MIB, data, MIB);
      h1.varve().snapshots().create(at("template"), "v" + i, SnapshotKindChoice.AUTO);
    }
    h3.command(
        CloneOperations.FAST_OF_SNAPSHOT, new FastClone(null, "template", "v1", "web", null, null));
    Path monitor = h3.sockets.resolve("web.qmp");
    qemu =
        new ProcessBuilder(
                "qemu-system-x86_64",
                "-accel",
                "tcg",
                "-S",
                "-nodefaults",
                "-display",
                "none",
                "-m",
                "32",
                "-qmp",
                "unix:" + monitor + ",server=on,wait=off",
                "-drive",
                "if=virtio,format=qcow2,file=" + h3.varve().disks().path(at("web")))
            .inheritIO()
            .start();
    ClusterBed.await("QEMU starts", () -> Files.exists(monitor) && openFiles().size() == 3);
    h3.command(VmOperations.ADD, new AddVm("web", "qmp:" + monitor));
    assertThat(vm(h1).host()).isEqualTo("h3");
    assertThat(vm(h1).status()).isEqualTo(VmStatus.RUNNING);

    h2.command(
        VmOperations.SNAPSHOT,
        new SnapshotVm("web", "live", false, null, false, null, null, false, null, false, null));

    DeleteSnapshots delete = new DeleteSnapshots(List.of("template@v0"), false, "none", false);
    assertThat(h1.command(SnapshotOperations.DELETE_SELECTION, delete).jobs())
        .isNotEmpty()
        .allMatch(job -> job.state() == JobState.DONE);

    ClusterBed.await(
        "QEMU closes the deleted layer",
        () -> openFiles().stream().noneMatch(file -> file.endsWith("(deleted)")));
    ByteArrayOutputStream read = new ByteArrayOutputStream();
    h1.varve().data().read(at("web@live"), 0, 2 * MIB, read);
    assertThat(read.toByteArray()).startsWith(filled(MIB, 1)).endsWith(filled(MIB, 2));
  }

  private List<String> openFiles() {
    List<String> files = new ArrayList<>();
    try (Stream<Path> descriptors = Files.list(Path.of("/proc/" + qemu.pid() + "/fd"))) {
      for (Path descriptor : descriptors.toList()) {
        files.add(Files.readSymbolicLink(descriptor).toString());
      }
    } catch (NoSuchFileException _) {
      return openFiles();
    } catch (IOException e) {
      throw new UncheckedIOException(e);
    }
    return files.stream().filter(file -> file.contains(".qcow2")).distinct().toList();
  }

  @Test
  @Order(6)
  void eachScheduledSnapshotIsTakenOnceWhicheverHostsRunUpkeep() throws IOException {
    guestWrites(4);
    h1.varve().data().write(at("template"), 0, new ByteArrayInputStream(filled(512, 9)), 512);
    h1.command(
        ScheduleOperations.SET,
        new SetSchedule("pool:main", "7d", "1d", "100%", null, null, null, null));
    h1.command(
        ScheduleOperations.SET,
        new SetSchedule("vm:web", "7d", "1d", "100%", null, null, null, null));

    // Neither of them has the VM.
    Stream.of(h1, h2)
        .map(host ->
            CompletableFuture.supplyAsync(
                () -> host.command(ScheduleOperations.UPKEEP, new RunUpkeep("main", false))))
        .toList()
        .forEach(run -> assertThat(run.join().exitCode()).as("%s", run.join()).isZero());

    for (String disk : List.of("a", "template", "web")) {
      assertThat(snapshots(disk)).as(disk).filteredOn(name -> name.startsWith("auto-")).hasSize(1);
    }
  }

  @Test
  @Order(7)
  void aStoppedVmReleasesItsDiskAndAnOwnerThatIsDownIsNamed() throws IOException {
    qemu.destroyForcibly().onExit().join();
    ClusterBed.await("h3 releases the disk", () -> vm(h1).status() == VmStatus.OFF);

    NbdClient waiting = connect(h3, "template");
    h3.kill();
    h1.awaitSeeing(h3, false);
    assertThatThrownBy(
            () -> {
              try (waiting) {
                waiting.flush();
              }
            })
        .isInstanceOf(IOException.class);

    h1.command(SnapshotOperations.CREATE, snapshot("web", "stopped"));
    refused(
        () -> h1.command(SnapshotOperations.CREATE, snapshot("template", "no")),
        "owner-unreachable",
        "varve host takeover h3");
    assertThat(
            h1.command(DoctorOperations.EXAMINE_POOL, new ExaminePool("main", false, false))
                .pools()
                .getFirst()
                .ailments())
        .extracting(Finding::problem)
        .contains("disk 'main/template' is owned by host 'h3', which is down");
  }

  @Test
  @Order(8)
  void withoutAMajoritySharedPoolsRefuseChangesAndGuestsContinue() throws IOException {
    h1.kill();
    ClusterBed.await("h2 loses the quorum", () -> !h2.cluster().view().hasQuorum());

    refused(
        () ->
            h2.command(
                SnapshotOperations.CREATE, new CreateSnapshot("main", "a", "no", null, null, null)),
        "no-quorum",
        "");
    guestWrites(5);
    guest.flush();
    h2.command(DiskOperations.CREATE, new CreateDisk("old", "b", "1M", null, false, null, false));
  }
}
