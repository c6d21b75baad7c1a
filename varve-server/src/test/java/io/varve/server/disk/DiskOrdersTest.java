// SPDX-License-Identifier: Apache-2.0
package io.varve.server.disk;

import static org.assertj.core.api.Assertions.assertThat;

import io.varve.engine.DiskAddress;
import io.varve.engine.EngineConfig;
import io.varve.engine.Varve;
import io.varve.engine.catalog.MemoryCatalog;
import io.varve.engine.model.DiskSpec;
import io.varve.engine.model.PoolSpec;
import io.varve.engine.serve.DiskHost;
import io.varve.image.BackingReference;
import io.varve.image.qcow2.Qcow2Create;
import io.varve.image.qcow2.Qcow2CreateOptions;
import io.varve.image.storage.FileStorage;
import io.varve.image.storage.LockMode;
import io.varve.nbd.NbdServer;
import io.varve.nbd.ServerOptions;
import java.io.IOException;
import java.nio.file.Path;
import java.util.List;
import java.util.UUID;
import java.util.concurrent.Callable;
import java.util.concurrent.Executors;
import java.util.concurrent.Future;
import java.util.concurrent.FutureTask;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;

class DiskOrdersTest {
  private static final long SIZE = 1 << 20;

  @TempDir Path folder;

  @Test
  @Timeout(value = 60, threadMode = Timeout.ThreadMode.SEPARATE_THREAD)
  void aSlowOrderHoldsUpThoseToItsOwnDisksAlone() throws Exception {
    Path socket = folder.resolve("nbd");
    try (Varve varve = Varve.open(EngineConfig.of(folder, new MemoryCatalog()))) {
      varve.pools().create(PoolSpec.virtual("p", folder.resolve("p")));
      ClientNotes notes = new ClientNotes(folder);
      ServedDisks disks =
          new ServedDisks(
              varve, Offers.read(folder.resolve("served")), notes, new GuestResets(folder), socket);
      DiskOrders.Switch a = prepare(varve, disks, "a");
      DiskOrders.Switch b = prepare(varve, disks, "b");
      DiskOrders.Switch c = prepare(varve, disks, "c");
      try (NbdServer server = NbdServer.start(ServerOptions.unix(socket), disks)) {
        DiskOrders orders = new DiskOrders(disks, server);
        List<Future<?>> slow;
        try (NbdServer.Hold _ = server.hold("p/a")) {
          slow =
              List.of(
                  waiting(() -> orders.switchTo(List.of(a, b))),
                  waiting(() -> orders.lookAgain(b.key())),
                  waiting(Executors.callable(orders::settle)));

          orders.switchTo(List.of(c));

          assertThat(slow).noneMatch(Future::isDone);
        }
        for (Future<?> each : slow) {
          each.get();
        }
        assertThat(orders.list()).extracting(DiskOrders.Shown::layers).containsExactly(2, 2, 2);
      }
      for (OpenDisk disk : disks.openNow()) {
        disks.leave(disk);
      }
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
  private static DiskOrders.Switch prepare(Varve varve, ServedDisks disks, String name)
      throws IOException {
    Path file = varve.disks().create("p", name, DiskSpec.of(SIZE)).file();
    OpenDisk disk = disks.join(DiskHost.of(varve).find(DiskAddress.disk("p", name)));
    BackingReference backing = new BackingReference(file.getFileName().toString(), "qcow2");
    try (FileStorage overlay = FileStorage.create(file.resolveSibling(name), LockMode.NONE)) {
      Qcow2Create.create(overlay, Qcow2CreateOptions.ofSize(SIZE).withBacking(backing));
      return new DiskOrders.Switch(disk.known().key(), overlay.path(), UUID.randomUUID());
    }
  }
}
