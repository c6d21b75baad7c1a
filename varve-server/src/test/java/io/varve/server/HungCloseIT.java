// SPDX-License-Identifier: Apache-2.0
package io.varve.server;

import static io.varve.server.ServerBed.at;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.varve.engine.BusyException;
import io.varve.engine.model.SnapshotKindChoice;
import io.varve.engine.serve.Attachment;
import io.varve.engine.serve.Attachments;
import io.varve.engine.view.Internals;
import io.varve.engine.vm.ServingWriter;
import io.varve.image.device.DeviceClient;
import io.varve.image.storage.ImageUse;
import io.varve.nbd.NbdClient;
import io.varve.server.disk.DeviceLease;
import io.varve.testkit.Await;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.file.Path;
import java.time.Duration;
import java.time.Instant;
import java.util.List;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.concurrent.FutureTask;
import java.util.concurrent.atomic.AtomicReference;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;

/// A disk whose client never returns from a request cannot be closed. That affects no other disk.
@Timeout(value = 120, threadMode = Timeout.ThreadMode.SEPARATE_THREAD)
class HungCloseIT {
  @TempDir Path folder;
  private ServerBed bed;
  private DiskServer server;
  private final List<String> log = new CopyOnWriteArrayList<>();
  private final AtomicReference<Duration> skipped = new AtomicReference<>(Duration.ZERO);

  /// It keeps its lease after a disconnect, as one with a request in flight does.
  private static final class StuckClient implements DeviceClient {
    volatile boolean disconnected;

    @Override
    public String protocol() {
      return "nbd";
    }

    @Override
    public long process() {
      return 0;
    }

    @Override
    public void disconnect() {
      disconnected = true;
    }
  }

  @BeforeEach
  void start() throws IOException {
    bed =
        new ServerBed(folder).withDisk("a", 1 << 20).withDisk("b", 1 << 20).withDisk("c", 1 << 20);
    bed.end();
    server = bed.serving(() -> Instant.now().plus(skipped.get()), log::add);
  }

  @AfterEach
  void end() throws IOException {
    server.close();
    bed.close();
  }

  private void revoke(String disk) {
    Attachments rows = Internals.of(bed.verbs).diskHost().attachments();
    rows.update(rows.list(at(disk)), Attachment::revoked);
  }

  private List<String> open() {
    return server.disks().openDisks().stream().map(ServingWriter.Export::address).toList();
  }

  private void passDeadline() {
    skipped.set(Duration.ofSeconds(61));
    ServerBed.await(() -> log.stream().anyMatch(line -> line.contains("OpenDisk.evict")));
  }

  @Test
  void itIsReportedWithAThreadDumpWhileTheOtherDisksAreServedAndClosed() throws IOException {
    StuckClient stuck = new StuckClient();
    NbdClient revoked = bed.connect("p/b");
    DeviceLease lease = server.disks().connect("p/a", stuck);
    try (NbdClient guest = bed.connect("p/c")) {
      revoke("p/a");
      ServerBed.await(() -> stuck.disconnected);
      revoke("p/b");
      ServerBed.await(() -> !open().contains("p/b"));
      assertThat(log).noneMatch(line -> line.startsWith("error:"));

      passDeadline();

      assertThat(log)
          .containsOnlyOnce(
              "error: closing p/a has taken more than 60 s: refusing this disk until that ends."
                  + " Thread dump:")
          .contains("thread close p/a");
      assertThat(open()).containsExactly("p/c");
      assertThatThrownBy(() -> bed.connect("p/a").close()).hasMessageContaining("closing 'p/a'");
      assertThatThrownBy(() -> bed.verbs.disks().resize(at("a"), 2 << 20, false))
          .isInstanceOf(BusyException.class);
      assertThatThrownBy(() -> server.exports().detach("p/a", true))
          .hasMessageContaining("closing 'p/a'");
      guest.write(0, ByteBuffer.wrap(new byte[] {7}));
      bed.verbs.snapshots().create(at("c"), "s", SnapshotKindChoice.AUTO);
      assertThat(bed.read("c@s", 0)).isEqualTo(7);
    } finally {
      ServerBed.abandon(revoked);
      lease.release().run();
    }
  }

  @Test
  void aForcedDetachFailsAndTheDiskIsUsableOnceItHasClosed() throws Exception {
    StuckClient stuck = new StuckClient();
    DeviceLease lease = server.disks().connect("p/a", stuck);
    try {
      FutureTask<List<String>> detach =
          new FutureTask<>(() -> server.exports().detach("p/a", true));
      Thread.ofPlatform().start(detach);
      ServerBed.await(() -> stuck.disconnected);
      passDeadline();
      assertThatThrownBy(detach::get).hasMessageContaining("closing 'p/a' for more than 60 s");
    } finally {
      lease.release().run();
    }
    Await.until("the disk to close", () -> !ImageUse.of(bed.verbs.disks().path(at("a"))).written());
    server.exports().attach("p/a");
    bed.connect("p/a").close();
  }
}
