// SPDX-License-Identifier: Apache-2.0
package io.varve.engine;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.varve.engine.internal.store.host.LocalHost;
import io.varve.engine.internal.store.metadata.MemoryCatalog;
import io.varve.engine.model.DiskSpec;
import io.varve.engine.model.PoolSpec;
import io.varve.engine.model.SnapshotKindChoice;
import io.varve.engine.serve.ClientProcess;
import io.varve.engine.serve.DiskHost;
import io.varve.engine.shared.DiskOwner;
import io.varve.engine.shared.Host;
import io.varve.engine.shared.Migration;
import io.varve.engine.shared.Migrations;
import io.varve.engine.shared.PortableVm;
import io.varve.engine.view.Internals;
import io.varve.engine.vm.FakeVm;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.UUID;
import java.util.function.Consumer;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Assertions;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/// Two hosts of a cluster, and one outside it, on one pool.
class OwnersTest {

  private static final UUID CLUSTER = UUID.randomUUID();
  private static final DiskAddress DISK = DiskAddress.parse("main/a");
  private static final DiskHost.Claim CLIENT =
      new DiskHost.Claim("serve:/s", "nbd", ClientProcess.UNKNOWN);

  @TempDir Path folder;
  private final List<Varve> engines = new ArrayList<>();
  private Path root;
  private Varve first;
  private Varve second;

  private Varve host(String name, UUID cluster) throws IOException {
    Path home = Files.createDirectories(folder.resolve(name));
    Files.writeString(home.resolve(LocalHost.NAME_FILE), name);
    Files.createDirectories(home.resolve(LocalHost.CLUSTER_FILE).getParent());
    Files.writeString(home.resolve(LocalHost.CLUSTER_FILE), cluster + "\n");
    engines.add(Varve.open(EngineConfig.of(home, new MemoryCatalog())));
    return engines.getLast();
  }

  @BeforeEach
  void share() throws IOException {
    root = folder.resolve("main");
    first = host("h1", CLUSTER);
    second = host("h2", CLUSTER);
    first.pools().create(PoolSpec.virtual("main", root));
    first.disks().create("main", "a", DiskSpec.of(1 << 20));
    Internals.of(first).sharedPools().share("main", false);
    second.pools().rescan(root);
  }

  @AfterEach
  void close() {
    engines.forEach(Varve::close);
  }

  private static void snapshot(Varve host, String name) {
    host.snapshots().create(DISK, name, SnapshotKindChoice.AUTO);
  }

  @Test
  void aClaimExcludesOtherHostsUntilItIsReleased() {
    List<DiskOwner> claimed = Internals.of(first).owners().claim(List.of(DISK), "web");

    assertThat(Internals.of(second).owners().list()).isEqualTo(claimed);
    for (Runnable change :
        List.<Runnable>of(
            () -> snapshot(second, "s"),
            () -> Internals.of(second).owners().claim(List.of(DISK), "web"),
            () -> Internals.of(second).diskHost().open(DISK, CLIENT),
            () -> second.data().open(DISK, true),
            () -> Internals.of(second).sharedPools().unshare("main"))) {
      assertThatThrownBy(change::run).isInstanceOf(BusyException.class).hasMessageContaining("h1");
    }
    snapshot(first, "own");

    Internals.of(first).owners().monitor().accept(Assertions::fail);
    snapshot(second, "s");
    assertThat(Internals.of(second).owners().claim(List.of(DISK), "web").getFirst().epoch())
        .isNotEqualTo(claimed.getFirst().epoch());
  }

  @Test
  void theClaimOfAStartingVmStaysUntilItHasStopped() throws IOException {
    Consumer<Consumer<String>> monitor = Internals.of(first).owners().monitor();
    try (FakeVm vm = new FakeVm("starting", first.disks().path(DISK)).persistent()) {
      first.vms().add("web", vm.address());
      vm.shutDown();
      vm.whileStarting = () -> monitor.accept(Assertions::fail);
      List<UUID> disks = List.of(first.disks().show(DISK).id());

      Internals.of(first)
          .takeovers()
          .start(
              new PortableVm(
                  "web", vm.address(), "", Map.of(), List.of(), disks, false, false, null));

      assertThat(Internals.of(second).owners().of(DISK).isExclusive()).isTrue();
      vm.shutDown();
      monitor.accept(Assertions::fail);
      assertThat(Internals.of(second).owners().of(DISK).isExclusive()).isFalse();
    }
  }

  @Test
  void aMovingFileIsNotChangedAndIsHandedOverOnce() {
    Migrations migrations = Internals.of(first).migrations();
    Host target = Internals.of(second).owners().self();
    Migration migration =
        migrations.begin("web", List.of(DISK), target, Migration.Mode.PREPARED, null);

    assertThatThrownBy(() -> snapshot(first, "s")).hasMessageContaining("migrating to host 'h2'");
    migrations.markArrived(migration);
    migrations.handOver(
        migration, Internals.of(second).migrations().self("serve:/s"), Set.of(), () -> {});
    assertThatThrownBy(() -> migrations.markArrived(migration)).isInstanceOf(BusyException.class);
    assertThatThrownBy(() -> snapshot(first, "s")).hasMessageContaining("h2");
    snapshot(second, "s");
  }

  @Test
  void aTakeoverRevokesTheAttachmentOfThePreviousOwner() {
    Internals.of(first).diskHost().open(DISK, CLIENT).close();
    DiskOwner served = Internals.of(second).owners().of(DISK);
    assertThat(served.served()).isTrue();
    assertThat(served.host().name()).isEqualTo("h1");

    Internals.of(second).takeovers().seize(served, () -> {});
    Internals.of(second).owners().claim(List.of(DISK), null);

    assertThat(Internals.of(first).diskHost().attachments().isAttached(DISK)).isFalse();
    assertThatThrownBy(() -> Internals.of(first).diskHost().open(DISK, CLIENT))
        .hasMessageContaining("h2");
  }

  /// A migrating QEMU holds no lock at times, so only its answer shows that it is gone.
  @Test
  void theUnlockedDiskOfAnUnreachableVmIsNotChanged() throws IOException {
    try (FakeVm vm = new FakeVm("silent", first.disks().path(DISK))) {
      first.vms().add("web", vm.address());
      Internals.of(first).owners().recordVms();
    }
    try (FakeVm withoutLocks = new FakeVm("silent")) {
      withoutLocks.hang(true);

      assertThatThrownBy(() -> snapshot(first, "s"))
          .isInstanceOf(BusyException.class)
          .hasMessageContaining("may be migrating");
    }
    snapshot(first, "s");
  }

  @Test
  void aHostOutsideTheClusterOnlyReadsAlsoAfterTheLogIsRebuilt() throws IOException {
    Files.delete(root.resolve("varve-books"));
    Varve fresh = host("h3", CLUSTER);
    fresh.pools().rescan(root);
    Varve outsider = host("h4", UUID.randomUUID());
    outsider.pools().rescan(root);

    assertThat(outsider.disks().list("main")).hasSize(1);
    assertThatThrownBy(() -> snapshot(outsider, "s")).hasMessageContaining("not a member");
    assertThatThrownBy(() -> Internals.of(outsider).sharedPools().share("main", false))
        .isInstanceOf(RefusedException.class);
    assertThat(root.resolve("varve-pool.json")).content().contains("\"varve-pool\": 4");

    Internals.of(outsider).sharedPools().unshare("main");
    snapshot(outsider, "s");
    assertThat(root.resolve("varve-pool.json")).content().contains("\"varve-pool\": 3");
  }

  @Test
  void theRealMembersDecideAndCannotBeDeclared() {
    UUID pool = Internals.of(first).sharedPools().list().getFirst().id();
    Internals.of(first).sharedPools().setMembers(pool, Set.of("h1", "h2"), Set.of());

    assertThatThrownBy(() -> first.snapshots().create(DISK, "s", SnapshotKindChoice.STORAGE))
        .hasMessageContaining("two hosts")
        .hasMessageContaining("varve cluster token");
    assertThatThrownBy(() -> first.pools().addWitness("main", "invented"))
        .isInstanceOf(RefusedException.class);

    Internals.of(second).sharedPools().setMembers(pool, Set.of("h1", "h2"), Set.of("w"));
    first.snapshots().create(DISK, "s", SnapshotKindChoice.STORAGE);
  }
}
