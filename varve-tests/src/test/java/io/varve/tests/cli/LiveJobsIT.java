// SPDX-License-Identifier: Apache-2.0
package io.varve.tests.cli;

import static org.assertj.core.api.Assertions.assertThat;

import io.varve.catalog.SqliteCatalog;
import io.varve.engine.DiskAddress;
import io.varve.engine.DiskSession;
import io.varve.engine.EngineConfig;
import io.varve.engine.Varve;
import io.varve.engine.internal.store.host.LocalHost;
import io.varve.engine.internal.store.pool.PoolDirectory;
import io.varve.engine.model.JobState;
import io.varve.engine.model.JobView;
import io.varve.engine.shared.DiskOwner;
import io.varve.engine.shared.OtherHosts;
import io.varve.engine.shared.OtherHosts.Readers;
import io.varve.engine.shared.OtherHosts.Taken;
import io.varve.engine.view.Internals;
import io.varve.testkit.LibvirtDaemon;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.Optional;
import java.util.UUID;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;

/// Jobs do not wait for a registered VM, whatever else reads its layers.
@Tag("libvirt")
class LiveJobsIT {
  private static final int MIB = RefreshBed.MIB;

  private static LibvirtDaemon daemon;
  private RefreshBed bed;

  @BeforeAll
  static void startDaemon() throws IOException {
    daemon = LibvirtDaemon.startWithoutHook();
  }

  @AfterAll
  static void stopDaemon() throws IOException {
    if (daemon != null) {
      daemon.close();
    }
  }

  @BeforeEach
  void createBed() throws IOException {
    bed = new RefreshBed(daemon);
    bed.mergeAtOnce();
  }

  @AfterEach
  void closeBed() throws IOException {
    if (bed != null) {
      bed.close();
    }
  }

  private void prepare(String... commands) {
    List.of(commands).forEach(bed::ok);
  }

  private static void runJobs(Varve varve) {
    varve.jobs().runAll("own");
  }

  private static void finishJobs(Varve varve) {
    runJobs(varve);
    assertThat(varve.jobs().list("own", true)).allMatch(job -> job.state() == JobState.DONE);
  }

  /// `web@small` can only be merged upwards. The disk reads 2 in its first 8 MiB, and then 1.
  private void createLayersOfDifferentSizes() {
    prepare(
        "disk write web 0 --pattern 1 --length 16M",
        "snapshot create web@small",
        "disk resize web 200M",
        "disk write web 0 --pattern 2 --length 8M",
        "snapshot create web@large");
  }

  private void startClone() throws IOException {
    prepare(
        "disk write web 0 --pattern 1 --length 16M",
        "snapshot create web@gold",
        "clone fast web@gold copy",
        "disk write web 0 --pattern 9 --length 9M",
        "disk write copy 0 --pattern 5 --length 8M");
    bed.start("copy");
  }

  @Test
  void aLayerThatHidesAllOfTheDeletedOneIsNotCopied() throws IOException {
    bed.start("web");
    for (int i = 1; i <= 2; i++) {
      bed.write("web", i, 0, 16);
      bed.ok("vm snapshot web@s" + i);
    }

    assertThat(bed.ok("snapshot delete web@s1 --yes --json").json().get("movedBytes").asLong())
        .isZero();

    assertThat(bed.usedMib()).isLessThan(19);
    bed.assertVmReadsAt(15, "web", 2, 0);
    bed.assertStored("web@s2", 2);
    bed.ok("doctor");
  }

  /// A server runs jobs in the engine that has its disks open, as this test does.
  @Test
  void aLayerThatAVmAndAnOpenDiskReadIsMerged() throws IOException {
    createLayersOfDifferentSizes();
    bed.ok("clone fast web@large copy");
    bed.start("web");
    bed.ok("snapshot delete web@small --yes --background");

    bed.run(
        varve -> {
          try (DiskSession disk = varve.data().open(DiskAddress.parse("own/copy"), true)) {
            finishJobs(varve);
            ByteBuffer edge = ByteBuffer.allocate(2);
            disk.read(8L * MIB - 1, edge);
            assertThat(edge.array()).containsExactly(2, 1);
            assertThat(varve.space().heldOpen("own").bytes()).isZero();
          }
        },
        _ -> false);

    bed.assertVmReadsAt(7, "web", 2, 1);
    bed.ok("doctor");
  }

  @Test
  void aMergeIntoAMiddleLayerStartsOverUnderAVm() throws IOException {
    prepare(
        "disk write web 0 --pattern 1 --length 1M",
        "snapshot create web@a",
        "disk write web 2M --pattern 2 --length 16M",
        "snapshot create web@b",
        "disk write web 1M --pattern 3 --length 1M",
        "snapshot create web@c",
        "snapshot delete web@a web@b --yes --background");
    assertThat(bed.run(LiveJobsIT::runJobs, "merge/flush"::equals)).isTrue();
    bed.start("web");

    bed.run(LiveJobsIT::finishJobs, _ -> false);

    bed.assertVmReads("web", 1, 3, 2);
    bed.assertStored("web@c", 1, 3, 2);
  }

  @Test
  void aFlattenLeavesNoJobUntilTheVmStops() throws IOException {
    startClone();

    assertThat(bed.ok("clone flatten copy").out()).contains("done");

    assertThat(bed.ok("job list --json").out()).doesNotContain("merge");
    bed.host.virsh("destroy", "copy");
    bed.ok("upkeep");
    assertThat(bed.layerFiles()).hasSize(3);
    bed.assertStored("copy", 5);
    bed.assertStored("web@gold", 1);
  }

  @Test
  void aKillWhileALayerIsReplacedByItsCopyLosesNothing() throws IOException {
    createLayersOfDifferentSizes();
    bed.start("web");
    bed.ok("snapshot delete web@small --yes --background");

    for (String at : List.of("merge/unshare", "merge/replace", "merge/move", "merge/flush")) {
      assertThat(bed.run(LiveJobsIT::runJobs, at::equals)).as(at).isTrue();
      bed.assertVmReadsAt(7, "web", 2, 1);
      assertThat(bed.layerFiles()).as(at).hasSize(3);
    }
    bed.run(LiveJobsIT::finishJobs, _ -> false);

    assertThat(bed.usedMib()).isLessThan(19);
    bed.assertVmReadsAt(7, "web", 2, 1);
    bed.assertStored("web@large", 2);
    bed.ok("doctor");
  }

  @Test
  void theOriginalOfACopiedLayerIsFreedAfterACancel() throws IOException {
    createLayersOfDifferentSizes();
    bed.start("web");
    bed.ok("snapshot delete web@small --yes --background");
    assertThat(bed.run(LiveJobsIT::runJobs, "merge/move"::equals)).isTrue();

    bed.ok("job cancel " + bed.ok("job list --json").json().findValue("id").asString());
    bed.ok("job run");

    assertThat(bed.usedMib()).isLessThan(27);
    bed.assertVmReadsAt(7, "web", 2, 1);
    Path active = bed.file("web");
    bed.ok("job run");
    assertThat(bed.file("web")).isEqualTo(active);
  }

  private record Peers(Readers answer, boolean alive) implements OtherHosts {
    @Override
    public void requireQuorum() {}

    @Override
    public Optional<Taken> snapshot(DiskOwner owner, Order order) {
      return Optional.empty();
    }

    @Override
    public Readers readers(UUID layer, UUID above) {
      return answer;
    }

    @Override
    public boolean isAlive(UUID host) {
      return alive;
    }
  }

  /// Afterwards, only [RefreshBed#run] can use the pool.
  private void share() throws IOException {
    Path cluster = bed.host.folder.resolve("home").resolve(LocalHost.CLUSTER_FILE);
    Files.createDirectories(cluster.getParent());
    Files.writeString(cluster, UUID.randomUUID() + "\n");
    bed.run(varve -> Internals.of(varve).sharedPools().share("own"), _ -> false);
  }

  private void claimOnAnotherHost(String disk) throws IOException {
    Path home = bed.host.folder.resolve("other");
    Path cluster = home.resolve(LocalHost.CLUSTER_FILE);
    Files.createDirectories(cluster.getParent());
    Files.copy(home.resolveSibling("home").resolve(LocalHost.CLUSTER_FILE), cluster);
    Files.writeString(home.resolve(LocalHost.NAME_FILE), "other");
    try (Varve other =
        Varve.open(EngineConfig.of(home, SqliteCatalog.open(home.resolve("catalog.db"))))) {
      Internals.of(other).sharedPools().add(bed.store.root().resolve("own"), false);
      Internals.of(other).owners().claim(List.of(DiskAddress.parse(disk)), null);
    }
  }

  /// Runs the only job. It must wait while another host reads its layers.
  private void finishInSharedPool() throws IOException {
    bed.run(
        varve -> {
          String job = varve.jobs().list("own", false).getFirst().id().toString();
          Internals.of(varve).owners().connect(new Peers(Readers.KNOWN, true));
          assertThat(varve.jobs().run(job)).matches(view -> view.state() == JobState.WAITING);
          Internals.of(varve).owners().connect(new Peers(Readers.NONE, true));
          assertThat(varve.jobs().run(job)).matches(view -> view.state() == JobState.DONE);
        },
        _ -> false);
  }

  @Test
  void aCloneInASharedPoolIsFlattened() throws IOException {
    startClone();
    bed.ok("clone flatten copy --background");
    share();

    finishInSharedPool();

    assertThat(bed.liveLayers("copy")).isEqualTo(2);
    bed.assertVmReadsAt(7, "copy", 5, 1);
  }

  @Test
  void aSharedPoolIsCompacted() throws IOException {
    startClone();
    prepare("snapshot delete web@gold --yes", "pool compact own --yes --background");
    share();
    claimOnAnotherHost("own/web");
    bed.run(
        varve -> {
          Internals.of(varve).owners().connect(new Peers(Readers.NONE, false));
          assertThat(varve.jobs().runAll("own"))
              .extracting(JobView::state)
              .containsExactly(JobState.WAITING);
        },
        _ -> false);

    finishInSharedPool();

    assertThat(bed.usedMib()).isLessThan(28);
    bed.assertVmReadsAt(7, "copy", 5, 1);
  }

  @Test
  void otherHostsLearnOfASecondDiskThatReadsALayerAnotherWay() throws IOException {
    startClone();
    bed.host.virsh(
        "attach-disk", "copy", bed.file("web").toString(), "vdb", "--subdriver", "qcow2", "--live");
    UUID gold = PoolDirectory.layerOf(bed.file("web@gold")).orElseThrow();
    UUID web = PoolDirectory.layerOf(bed.file("web")).orElseThrow();

    bed.run(
        varve ->
            assertThat(Internals.of(varve).owners().readers(gold, web)).isEqualTo(Readers.FOREIGN),
        _ -> false);
  }
}
