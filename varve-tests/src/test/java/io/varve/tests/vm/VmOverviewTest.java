// SPDX-License-Identifier: Apache-2.0
package io.varve.tests.vm;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.tuple;

import io.varve.api.Channel;
import io.varve.api.Client;
import io.varve.api.Observer;
import io.varve.api.Role;
import io.varve.api.system.OverviewRow;
import io.varve.api.system.ShowOverview;
import io.varve.api.system.SystemOperations;
import io.varve.api.vm.Consistency;
import io.varve.api.vm.VmStatus;
import io.varve.catalog.SqliteCatalog;
import io.varve.engine.EngineConfig;
import io.varve.engine.Varve;
import io.varve.engine.model.DiskSpec;
import io.varve.engine.model.PoolSpec;
import io.varve.engine.model.VmSnapshotSpec;
import io.varve.ops.auth.Caller;
import io.varve.ops.dispatch.Dispatcher;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.InstantSource;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Set;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/// The overview of running VMs. `-Dvarve.iterations=N` uses N VMs and prints the time.
class VmOverviewTest {
  private static final int COUNT = Integer.getInteger("varve.iterations", 2);
  private static final int SNAPSHOTS = 4;

  @TempDir Path folder;
  private final List<TestVm> vms = new ArrayList<>();

  @AfterEach
  void stop() throws IOException {
    for (TestVm vm : vms) {
      vm.end();
    }
  }

  private void start(Varve varve, String name) throws IOException {
    TestVm vm =
        new TestVm(
            "overview-" + name, varve.disks().create("main", name, DiskSpec.of(1 << 20)).file());
    vms.add(vm);
    varve.vms().add(name, vm.address());
    for (int i = 1; i <= SNAPSHOTS; i++) {
      varve.vms().snapshot(name, "s" + i, new VmSnapshotSpec(i == SNAPSHOTS, false));
    }
  }

  @Test
  void eachVmHasOneRowWithTheConsistencyOfItsNewestSnapshot() throws IOException {
    Path home = Files.createDirectory(folder.resolve("home"));
    try (Varve varve = Varve.open(EngineConfig.of(home, SqliteCatalog.ofHome(home)))) {
      varve.pools().create(PoolSpec.virtual("main", folder.resolve("main")));
      varve.disks().create("main", "spare", DiskSpec.of(1 << 20));
      for (int i = 0; i < COUNT; i++) {
        start(varve, "vm" + i);
      }
      Client client =
          new Dispatcher(
                  new Dispatcher.Environment(() -> varve, home, InstantSource.system(), Map.of()))
              .client(new Caller("viewer", Role.VIEWER, Set.of(), Channel.NETWORK));

      List<OverviewRow> rows = List.of();
      for (int run = 0; run < 3; run++) {
        long start = System.nanoTime();
        rows =
            client
                .call(
                    SystemOperations.OVERVIEW,
                    new ShowOverview(null, false, null, null, null),
                    Observer.NONE)
                .result()
                .rows();
        System.out.printf(
            "overview of %d VMs: %d ms%n", COUNT, (System.nanoTime() - start) / 1_000_000);
      }

      assertThat(rows).hasSize(COUNT + 1);
      assertThat(rows.getLast().name()).isEqualTo("main/spare");
      assertThat(rows.subList(0, COUNT))
          .extracting(
              OverviewRow::status,
              OverviewRow::snapshots,
              row -> row.newestSnapshot().consistency())
          .containsOnly(tuple(VmStatus.RUNNING, SNAPSHOTS, Consistency.QUIESCED));
    }
  }
}
