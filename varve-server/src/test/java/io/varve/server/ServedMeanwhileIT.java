// SPDX-License-Identifier: Apache-2.0
package io.varve.server;

import static io.varve.server.ServerBed.at;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.varve.engine.BusyException;
import io.varve.engine.Varve;
import io.varve.engine.model.SnapshotKindChoice;
import io.varve.engine.serve.DiskHost;
import io.varve.engine.vm.VmGoneException;
import io.varve.server.client.ServeLink;
import java.io.IOException;
import java.nio.file.Path;
import java.time.Duration;
import java.util.concurrent.Callable;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.Future;
import java.util.concurrent.FutureTask;
import java.util.function.Consumer;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;

/// While a server puts writes back into one disk, it serves the others.
@Tag("interop")
class ServedMeanwhileIT {
  @TempDir Path folder;
  private final CompletableFuture<Boolean> held = new CompletableFuture<>();
  private final CompletableFuture<Boolean> released = new CompletableFuture<>();

  @Test
  @Timeout(value = 60, threadMode = Timeout.ThreadMode.SEPARATE_THREAD)
  void onlyDisksThatLackWritesWait() throws Exception {
    try (ServerBed bed = new ServerBed(folder)) {
      killWithUnflushedWrites(bed);
      Future<DiskServer> next = aside(() -> bed.logging(holdingAt("p/large: replayed")));
      held.join();
      Future<String> waiting = aside(() -> run(bed, "largest", "read -P 3 0 256k"));
      try {
        run(bed, "idle", "write -P 4 0 4k");
        run(bed, "small", "read -P 3 0 64k");
        snapshot(bed, "idle");
        assertThatThrownBy(() -> snapshot(bed, "largest"))
            .isInstanceOf(BusyException.class)
            .hasMessageContaining("is replaying");
        assertThat(waiting).isNotDone();
        assertThat(bed.call("GET", "/api/v1/open-disks", null).body())
            .containsPattern("\"coming\":[^]]*p/largest");
        // A VM that is off has nothing to wait for.
        assertThatThrownBy(
                () -> new ServeLink().connect(bed.sockets.resolve(ServeLink.SOCKET) + "#p/off"))
            .isInstanceOf(VmGoneException.class);
      } finally {
        released.complete(true);
      }
      try (DiskServer _ = next.get()) {
        waiting.get();
        snapshot(bed, "largest");
        // The server keeps it for its guest.
        assertThat(bed.call("GET", "/api/v1/open-disks", null).body()).contains("\"p/large\"");
      }
    }
  }

  @Test
  @Timeout(value = 60, threadMode = Timeout.ThreadMode.SEPARATE_THREAD)
  void aLongVerbOnARelativeOnlyDelaysThePutBack() throws Exception {
    try (ServerBed bed = new ServerBed(folder)) {
      killWithUnflushedWrites(bed);
      try (Varve slow = bed.engine((_, step) -> holdingAt("overlay").accept(step));
          Varve impatient = Varve.open(bed.config().withLockWait(Duration.ofMillis(100)))) {
        Future<?> verb =
            aside(() -> slow.snapshots().create(at("twin"), "s", SnapshotKindChoice.AUTO));
        held.join();
        // Only its own verbs make a disk wait for its copy before the server listens.
        assertThat(DiskHost.of(impatient).hasUnfinishedVerb(at("twin"))).isTrue();
        assertThat(DiskHost.of(impatient).hasUnfinishedVerb(at("small"))).isFalse();
        Consumer<String> log =
            line -> {
              if (line.startsWith("p/largest: replayed")) {
                released.complete(true);
              }
            };
        Future<DiskServer> next = aside(() -> bed.logging(impatient, log));
        verb.get();
        try (DiskServer _ = next.get()) {
          run(bed, "small", "read -P 3 0 64k");
        }
      }
    }
  }

  private static void killWithUnflushedWrites(ServerBed bed) throws IOException {
    for (String disk : new String[] {"idle", "small", "large", "largest"}) {
      bed.withDisk(disk, 1 << 20);
    }
    bed.verbs.clones().fast(at("small"), "twin");
    KilledState killed;
    try (NbdShell small = new NbdShell(bed.uri("p/small"));
        NbdShell large = new NbdShell(bed.uri("p/large"));
        NbdShell largest = new NbdShell(bed.uri("p/largest"))) {
      small.run("write -P 3 0 64k");
      large.run("write -P 3 0 128k");
      largest.run("write -P 3 0 256k");
      killed = new KilledState(bed, "small", "large", "largest");
    }
    bed.end();
    killed.restore();
  }

  private Consumer<String> holdingAt(String start) {
    return line -> {
      if (line.startsWith(start)) {
        held.complete(true);
        released.join();
      }
    };
  }

  private static String run(ServerBed bed, String disk, String command) throws IOException {
    try (NbdShell client = new NbdShell(bed.uri("p/" + disk))) {
      return client.run(command);
    }
  }

  private static void snapshot(ServerBed bed, String disk) {
    bed.verbs.snapshots().create(at(disk), "s", SnapshotKindChoice.AUTO);
  }

  private static <T> Future<T> aside(Callable<T> work) {
    FutureTask<T> task = new FutureTask<>(work);
    Thread.ofPlatform().daemon().start(task);
    return task;
  }
}
