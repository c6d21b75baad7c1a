// SPDX-License-Identifier: Apache-2.0
package io.varve.server.takeover;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.assertj.core.api.Assertions.tuple;

import io.varve.api.ApiException;
import io.varve.api.Channel;
import io.varve.api.Observer;
import io.varve.api.host.HostTakenOver;
import io.varve.api.host.ShowTakeoverPlan;
import io.varve.api.host.TakeOverHost;
import io.varve.api.host.TakeoverPlan;
import io.varve.api.system.FindingCode;
import io.varve.engine.DiskAddress;
import io.varve.engine.ProblemCode;
import io.varve.engine.VarveException;
import io.varve.engine.model.DiskSpec;
import io.varve.engine.model.PoolSpec;
import io.varve.engine.shared.PortableVm;
import io.varve.engine.shared.TakeoverPolicy.Mode;
import io.varve.engine.shared.Takeovers;
import io.varve.engine.view.Internals;
import io.varve.image.storage.FileAccess;
import io.varve.image.storage.FileStorage;
import io.varve.image.storage.LockMode;
import io.varve.ops.OperationContext;
import io.varve.ops.auth.Caller;
import io.varve.ops.cluster.ClusterStore.Lifetime;
import io.varve.ops.dispatch.Dispatcher;
import io.varve.ops.failover.ClusterEvents;
import io.varve.ops.failover.VmRecord;
import io.varve.ops.failover.VmRecords;
import io.varve.ops.health.Checks;
import io.varve.server.runtime.ServerLog;
import io.varve.server.takeover.MemoryCluster.State;
import io.varve.server.takeover.TakeoverRecords.HostReport;
import io.varve.server.takeover.TakeoverRecords.PoolReport;
import io.varve.server.takeover.TakeoverRecords.VmReport;
import io.varve.server.takeover.TakeoverRecords.VmState;
import java.io.IOException;
import java.lang.reflect.InvocationHandler;
import java.lang.reflect.Proxy;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Instant;
import java.time.InstantSource;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.UUID;
import org.assertj.core.api.ThrowableAssert.ThrowingCallable;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Assertions;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

/// Whether `h2` fences `h1` and takes the disk of its VM.
class TakeoverHandlersTest {
  private static final DiskAddress DISK = DiskAddress.parse("main/a");
  private static final String MOUNT = "192.0.2.1:0/1";

  @TempDir Path folder;
  private DecisionBed bed;
  private MemoryCluster cluster;
  private FakeCeph ceph;
  private OperationContext context;
  private TakeoverHandlers handlers;

  @BeforeEach
  void open() throws IOException {
    bed = new DecisionBed(folder);
    cluster = bed.cluster;
    bed.failed.disks().create("main", "a", DiskSpec.of(1 << 20));
    Internals.of(bed.failed).owners().claim(List.of(DISK), "shop");
    bed.report(new PoolReport("main", Mode.MANUAL, 0, null));
    ceph = new FakeCeph(folder.resolve("ceph"));
    InstantSource clock = InstantSource.fixed(Instant.parse("2030-01-01T00:00:00Z"));
    context =
        new Dispatcher(
                new Dispatcher.Environment(
                    () -> bed.self, folder.resolve("h2"), clock, ceph.environment()))
            .context(Caller.trusted("ann", Channel.SOCKET), Observer.NONE);
    handlers = handlers(Internals.of(bed.self).takeovers());
  }

  private TakeoverHandlers handlers(Takeovers engine) {
    return new TakeoverHandlers(
        new LegacyCopies(cluster, engine, bed.records, new VmRecords(cluster)),
        new LocalVms(bed.self, Map.of(), new ServerLog(Assertions::fail)),
        bed.locks,
        new ClusterEvents(cluster, context.clock()));
  }

  @AfterEach
  void close() {
    bed.close();
  }

  private HostTakenOver takeOver(int waitSeconds, String... pools) throws IOException {
    return handlers.takeOver(new TakeOverHost("h1", false, List.of(pools), waitSeconds), context);
  }

  private void assertRefused(String code, ThrowingCallable call) {
    assertThatThrownBy(call)
        .isInstanceOfSatisfying(
            ApiException.class, e -> assertThat(e.problem().code()).isEqualTo(code));
    assertThat(Internals.of(bed.self).owners().of(DISK).host().id()).isEqualTo(bed.failedId);
  }

  private void fenceWith(String script) throws IOException {
    FakeCeph.install(context.home().resolve(HostFence.POWER_COMMAND), script);
  }

  private void useCeph(Map<String, String> sessions) throws IOException {
    bed.report(new PoolReport("main", Mode.MANUAL, 0, "mds.fs:0"));
    ceph.setSessions(sessions);
  }

  private void returnAfterTheFirstCheck() {
    cluster.afterView = () -> cluster.set("h1", State.UP);
  }

  @Test
  void theDiskIsFreedAndItsOldGuestIsMarked() throws IOException {
    assertThat(takeOver(0).disks()).containsExactly(new HostTakenOver.Disk("main/a", false));

    assertThat(Internals.of(bed.self).owners().of(DISK)).isNull();
    assertThat(bed.records.vms(bed.failedId))
        .extracting(each -> each.value().state())
        .containsExactly(VmState.TAKEN);
    assertThat(cluster.list("events/")).hasSize(1);
    assertThat(takeOver(0).disks()).isEmpty();
  }

  @Test
  void aHostWithoutAReportLosesItsDisksInThisHostsPools() throws IOException {
    cluster.delete("takeover/hosts/" + bed.failedId);

    assertThat(takeOver(0).disks()).hasSize(1);
  }

  /// This host cannot tell whether the pool has been shared, or how it must be fenced.
  @Test
  void aHostWithoutAReportIsNotFencedWhileARequestedPoolIsUnreadable() throws IOException {
    cluster.delete("takeover/hosts/" + bed.failedId);
    fenceWith(": >\"$0.ran\"");
    bed.self.pools().create(PoolSpec.virtual("other", folder.resolve("other")));
    Files.move(folder.resolve("other"), folder.resolve("unmounted"));

    assertThatThrownBy(() -> takeOver(0, "other"))
        .isInstanceOfSatisfying(
            VarveException.class, e -> assertThat(e.code()).isEqualTo(ProblemCode.POOL_GONE));
    assertThat(context.home().resolve("fence.ran")).doesNotExist();
  }

  @Test
  void aVmDefinitionOfAnEarlierReleaseGetsARecord() throws IOException {
    UUID id = new UUID(4, 4);
    List<UUID> disks = List.of(Internals.of(bed.self).owners().of(DISK).disk());
    // The obstacle keeps the takeover from waiting for a host to define the VM.
    PortableVm vm =
        new PortableVm("shop", "", "<domain/>", Map.of(), List.of(), disks, false, false, "local");
    bed.records.putVm(bed.failedId, new VmReport("shop", vm, VmState.AT_HOME, false, null));
    handlers = handlers(answering("idOf", id));

    takeOver(0);

    assertThat(new VmRecords(cluster).all())
        .extracting(VmRecord::id, VmRecord::vm, VmRecord::pools)
        .containsExactly(tuple(id, vm, List.of("main")));
  }

  @Test
  void aHostDeletesItsObsoleteCopiesAndWritesNone() {
    UUID self = cluster.hostId();
    PortableVm vm =
        new PortableVm("shop", "", "<domain/>", Map.of(), List.of(), List.of(), false, false, null);
    VmRecords vms = new VmRecords(cluster);
    vms.create(VmRecord.of(new UUID(4, 4), vm, List.of("main"), self));
    for (String name : List.of("shop", "deleted", "unrecorded")) {
      bed.records.putVm(self, new VmReport(name, vm, VmState.AT_HOME, false, null));
    }
    bed.records.putVm(self, new VmReport("taken", null, VmState.TAKEN, false, null));
    Takeovers engine = answering("definedVms", List.of("shop", "unrecorded"));

    new LegacyCopies(cluster, engine, bed.records, vms).deleteObsolete();

    assertThat(bed.records.vms(self))
        .extracting(each -> each.value().name())
        .containsExactly("taken", "unrecorded");
  }

  @ParameterizedTest
  @CsvSource({"0.1.0, true", "0.2.0, true", "0.3.0, false", "0.10.0, false", "1.2.0, false"})
  void aMemberBeforeTheOldestSupportedVersionIsAnUrgentFinding(String version, boolean outdated) {
    cluster.version = version;
    cluster.set("h3", MemoryCluster.State.UP);
    Dispatcher member =
        new Dispatcher(
            new Dispatcher.Environment(
                () -> bed.self,
                context.home(),
                context.clock(),
                Map.of(),
                () -> Optional.of(cluster)));

    assertThat(Checks.run(member.context(context.caller(), Observer.NONE)).items())
        .filteredOn(item -> item.code() == FindingCode.MEMBER_DEGRADED && item.urgent())
        .extracting(item -> item.subject() + ": " + item.message())
        .isEqualTo(
            outdated ? List.of("h3: it runs Varve " + version + ", which is too old") : List.of());
  }

  /// The engine, with a fixed answer for one method.
  private Takeovers answering(String name, Object answer) {
    InvocationHandler calls =
        (_, method, arguments) ->
            method.getName().equals(name)
                ? answer
                : method.invoke(Internals.of(bed.self).takeovers(), arguments);
    return (Takeovers)
        Proxy.newProxyInstance(
            getClass().getClassLoader(), new Class<?>[] {Takeovers.class}, calls);
  }

  @ParameterizedTest
  @CsvSource({
    "alive, host-alive",
    "no quorum, no-quorum",
    "two members, not-allowed-here",
    "itself, usage",
    "a witness, usage",
    "on a witness, usage",
    "other actor, busy"
  })
  void nothingIsFencedOrTakenWith(String obstacle, String code) throws IOException {
    fenceWith(": >\"$0.ran\"");
    switch (obstacle) {
      case "alive" -> cluster.set("h1", State.UP);
      case "no quorum" -> cluster.quorum = false;
      case "two members" -> cluster.remove("h3");
      case "itself" -> cluster.put("h1", cluster.hostId(), State.DOWN);
      case "a witness" -> cluster.set("h1", State.WITNESS);
      case "on a witness" -> cluster.set("h2", State.WITNESS);
      default -> cluster.put(TakeoverLocks.running(bed.failedId), "h3", Lifetime.LEASE);
    }

    assertRefused(code, () -> takeOver(0));
    assertThat(context.home().resolve("fence.ran")).doesNotExist();
  }

  @Test
  void onlyTheRequestedPoolsAreTaken() {
    assertRefused("takeover-incomplete", () -> takeOver(0, "other"));
  }

  @Test
  void aDiskStaysWhileItsHostHasItLocked() throws IOException {
    Path file = bed.failed.disks().path(DISK);
    try (FileStorage _ = FileStorage.open(file, FileAccess.READ_WRITE, LockMode.WRITER)) {
      assertRefused("takeover-incomplete", () -> takeOver(0));

      returnAfterTheFirstCheck();
      assertRefused("host-alive", () -> takeOver(3600));
    }
  }

  @Test
  void aFenceProgramMustSucceed() throws IOException {
    fenceWith("exit 1");
    assertRefused("fence-failed", () -> takeOver(0));

    fenceWith("[ \"$*\" = 'h1 192.0.2.1' ]");
    assertThat(takeOver(0).fencing()).containsExactly("powered off");
  }

  @Test
  void aHostOnCephMustBeEvictedOrPoweredOff() throws IOException {
    useCeph(Map.of());
    assertRefused("fence-failed", () -> takeOver(0));
    ceph.deny();
    assertRefused("fence-failed", () -> takeOver(0));

    fenceWith("exit 0");
    assertThat(takeOver(0).fencing()).containsExactly("powered off");
  }

  @Test
  void anEvictionSparesTheOtherMembersAndCanBeRepeated() throws IOException {
    useCeph(Map.of(MOUNT, "h1", "192.0.2.3:0/3", "h1"));
    bed.records.putHost(new UUID(3, 3), new HostReport("h1", List.of(), true, List.of()));

    assertThat(takeOver(0).fencing()).containsExactly("evicted from CephFS");
    assertThat(takeOver(0).fencing()).containsExactly("evicted from CephFS");
    assertThat(ceph.calls()).containsOnly("sessions", "add " + MOUNT);
  }

  @Test
  void aHostThatHasReturnedIsNotEvicted() throws IOException {
    useCeph(Map.of(MOUNT, "h1"));
    returnAfterTheFirstCheck();

    assertRefused("host-alive", () -> takeOver(0));
    assertThat(ceph.calls()).containsOnly("sessions");
  }

  @Test
  void aPlanListsTheFencingAndRunsNone() throws IOException {
    useCeph(Map.of(MOUNT, "h1"));
    fenceWith("exit 1");

    TakeoverPlan plan = handlers.plan(new ShowTakeoverPlan("h1"), context);

    assertThat(plan.fencing()).hasSize(3).endsWith("evict it from CephFS", "wait for its locks");
    assertThat(ceph.calls()).isEmpty();
  }
}
