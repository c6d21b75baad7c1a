// SPDX-License-Identifier: Apache-2.0
package io.varve.server.disk;

import static org.assertj.core.api.Assertions.assertThat;

import io.varve.engine.DiskAddress;
import io.varve.engine.EngineConfig;
import io.varve.engine.Varve;
import io.varve.engine.internal.store.metadata.MemoryCatalog;
import io.varve.engine.model.DiskSpec;
import io.varve.engine.model.PoolSpec;
import io.varve.engine.serve.ClientProcess;
import io.varve.engine.view.Internals;
import io.varve.engine.vm.NewLayer;
import io.varve.engine.vm.VmDisk;
import io.varve.image.BackingReference;
import io.varve.image.qcow2.Qcow2Create;
import io.varve.image.qcow2.Qcow2CreateOptions;
import io.varve.image.storage.FileStorage;
import io.varve.image.storage.LockMode;
import io.varve.server.runtime.ServerLog;
import java.io.IOException;
import java.nio.file.Path;
import java.time.InstantSource;
import java.util.List;
import java.util.UUID;
import java.util.concurrent.Callable;
import java.util.concurrent.Executors;
import java.util.concurrent.Future;
import java.util.concurrent.FutureTask;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;

class LayerSwitcherTest {
  private static final long SIZE = 1 << 20;

  @TempDir Path folder;

  @Test
  @Timeout(value = 60, threadMode = Timeout.ThreadMode.SEPARATE_THREAD)
  void aSlowOrderHoldsUpThoseToItsOwnDisksAlone() throws Exception {
    try (Varve varve = Varve.open(EngineConfig.of(folder, new MemoryCatalog()))) {
      varve.pools().create(PoolSpec.virtual("p", folder.resolve("p")));
      OpenDiskTable disks =
          new OpenDiskTable(
              Internals.of(varve).diskHost(),
              Internals.of(varve).migrations(),
              "serve:test",
              InstantSource.system(),
              new ServerLog(_ -> {}));
      NewLayer a = prepare(varve, disks, "a");
      NewLayer b = prepare(varve, disks, "b");
      NewLayer c = prepare(varve, disks, "c");
      LayerSwitcher switcher = new LayerSwitcher(disks);
      List<Future<?>> slow;
      try (GatedDevice.Hold _ = disks.find(a.disk().device()).device().hold()) {
        slow =
            List.of(
                waiting(() -> switcher.switchTo(List.of(a, b))),
                waiting(() -> switcher.reload(b.disk().device())),
                waiting(Executors.callable(switcher::settle)));
        switcher.switchTo(List.of(c));
        assertThat(slow).noneMatch(Future::isDone);
      }
      for (Future<?> each : slow) {
        each.get();
      }
      assertThat(disks.all())
          .extracting(disk -> disk.held().chain().depth())
          .containsExactly(2, 2, 2);
      disks
          .all()
          .forEach(disk -> {
            disk.beginStop();
            disk.unpin();
          });
    }
  }

  /// Returns when the order waits, or has ended.
  private static Future<?> waiting(Callable<?> order) {
    FutureTask<?> task = new FutureTask<>(order);
    Thread thread = Thread.ofPlatform().daemon().start(task);
    while (thread.isAlive() && thread.getState() != Thread.State.WAITING) {
      Thread.onSpinWait();
    }
    return task;
  }

  /// Opens a new disk, and makes an overlay for it.
  private static NewLayer prepare(Varve varve, OpenDiskTable disks, String name)
      throws IOException {
    Path file = varve.disks().create("p", name, DiskSpec.of(SIZE)).file();
    OpenDisk disk =
        disks.pin(
            Internals.of(varve).diskHost().find(DiskAddress.disk("p", name)),
            "nbd",
            ClientProcess.UNKNOWN);
    BackingReference backing = new BackingReference(file.getFileName().toString(), "qcow2");
    try (FileStorage overlay = FileStorage.create(file.resolveSibling(name), LockMode.NONE)) {
      Qcow2Create.create(overlay, Qcow2CreateOptions.ofSize(SIZE).withBacking(backing));
      return new NewLayer(
          new VmDisk(disk.known().key(), file, true), overlay.path(), UUID.randomUUID());
    }
  }
}
