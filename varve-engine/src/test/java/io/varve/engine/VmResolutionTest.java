// SPDX-License-Identifier: Apache-2.0
package io.varve.engine;

import static io.varve.engine.TestBed.BLOCK;
import static io.varve.engine.TestBed.at;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatExceptionOfType;

import io.varve.engine.TestMachine.Writers;
import io.varve.engine.internal.store.metadata.MetadataLogs;
import io.varve.engine.internal.store.pool.PoolLocks;
import io.varve.engine.internal.store.tree.ResolvedDisk;
import io.varve.engine.internal.store.tree.Resolver;
import io.varve.engine.model.SnapshotKindChoice;
import io.varve.engine.model.VmRevertSpec;
import io.varve.engine.model.VmSnapshotSpec;
import io.varve.engine.view.Internals;
import io.varve.engine.vm.FakeExports;
import io.varve.engine.vm.FakeVm;
import io.varve.engine.vm.VmRollbacks;
import io.varve.engine.vm.VmRollbacks.Effect;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import org.junit.jupiter.params.provider.ValueSource;

class VmResolutionTest {
  private static final VmRollbacks.Spec RESTART =
      new VmRollbacks.Spec(null, false, true, false, false);

  @TempDir Path root;

  /// The VM was registered before it got its disk from the server.
  @Test
  void onlyAnOperationRecordsTheAddressAndTheDisks() throws IOException {
    try (TestBed bed = new TestBed(root).withPool().withDisk("a", BLOCK);
        FakeVm vm = new FakeVm("resolved").persistent()) {
      bed.varve.snapshots().create(at("a"), "one", SnapshotKindChoice.AUTO);
      bed.varve.vms().add("shop", vm.address());
      FakeExports server = new FakeExports(bed.varve, vm, root, List.of("p/a"));
      Path record = root.resolve("home/vms/shop");
      String registered = Files.readString(record);
      Map<String, String> pool = PoolContents.ofFiles(bed.folder);

      assertThat(Internals.of(bed.varve).rollbacks().preview("shop", "one", RESTART).effect())
          .isEqualTo(Effect.RESTART);
      assertThat(bed.varve.vms().previewDelete("shop", "one")).containsOnlyKeys(at("p/a"));
      assertThat(Internals.of(bed.varve).rollbacks().inspect("shop").disks()).hasSize(1);

      assertThat(record).hasContent(registered);
      assertThat(PoolContents.ofFiles(bed.folder)).isEqualTo(pool);
      bed.varve.vms().snapshot("shop", "two", VmSnapshotSpec.PLAIN);
      assertThat(bed.varve.vms().show("shop").address())
          .isEqualTo(server.address() + "#" + vm.address());
      vm.shutDown();
    }
  }

  @ParameterizedTest
  @ValueSource(strings = {"snapshot", "revert"})
  void aDiskThatIsPluggedInDuringTheWaitIsNotLeftOut(String operation) throws IOException {
    try (TestMachine machine = new TestMachine(root, Writers.FILES, true)) {
      TestBed bed = machine.bed.withDisk("c", BLOCK);
      bed.varve.vms().snapshot("shop", "one", VmSnapshotSpec.PLAIN);
      machine.write(2);
      Path plugged = bed.varve.disks().path(at("c"));
      ResolvedDisk a = new Resolver(MetadataLogs.context(bed.config)).disk(at("a"));
      PoolLocks.Held held = new PoolLocks(bed.config).exclusive(a.poolDir(), a.disk().family());
      Pause plug =
          _ -> {
            try (held) {
              machine.vm.plug("vdc", plugged);
            } catch (IOException e) {
              throw new UncheckedIOException(e);
            }
          };

      try (Varve waiting =
          Varve.open(bed.config.withLockWait(Duration.ofSeconds(1)).withPause(plug))) {
        assertThatExceptionOfType(BusyException.class)
            .isThrownBy(() -> {
              if (operation.equals("snapshot")) {
                waiting.vms().snapshot("shop", "two", VmSnapshotSpec.PLAIN);
              } else {
                waiting.vms().revert("shop", "one", new VmRevertSpec(null, true, true));
              }
            })
            .withMessageContaining("vdc");
      }

      assertThat(machine.snapshots("a")).containsExactly("one");
      assertThat(bed.varve.vms().snapshot("shop", "two", VmSnapshotSpec.PLAIN).disks()).hasSize(3);
      assertThat(machine.content()).isEqualTo(2);
    }
  }

  @ParameterizedTest
  @CsvSource({
    "FILES, true, false, false, REFUSED",
    "FILES, true, false, true, RESTART",
    "FILES, false, false, false, RESUME",
    "FILES, false, true, false, RESUME",
    "SERVED, true, false, true, RESTART",
    "SERVED, true, true, false, RESUME",
    "MIXED, true, false, true, RESTART"
  })
  void aPreviewHasTheEffectOfItsRevert(
      Writers writers, boolean virtual, boolean resume, boolean restart, Effect effect)
      throws IOException {
    try (TestMachine machine = new TestMachine(root, writers, virtual)) {
      machine.bed.varve.vms().snapshot("shop", "one", new VmSnapshotSpec(false, true));
      VmRollbacks reverts = Internals.of(machine.bed.varve).rollbacks();
      VmRollbacks.Spec spec = new VmRollbacks.Spec(null, resume, restart, false, false);

      assertThat(reverts.preview("shop", "one", spec).effect()).isEqualTo(effect);
      if (effect == Effect.REFUSED) {
        assertThatExceptionOfType(RefusedException.class)
            .isThrownBy(() -> reverts.run("shop", "one", spec));
      } else {
        assertThat(reverts.run("shop", "one", spec).effect()).isEqualTo(effect);
      }
    }
  }
}
