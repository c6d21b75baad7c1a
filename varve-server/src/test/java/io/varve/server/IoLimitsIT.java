// SPDX-License-Identifier: Apache-2.0
package io.varve.server;

import static io.varve.server.ServerBed.at;
import static org.assertj.core.api.Assertions.assertThat;

import io.varve.engine.Varve;
import io.varve.engine.integrity.ScrubSpec;
import io.varve.engine.model.DiskSpec;
import io.varve.engine.model.SnapshotKindChoice;
import io.varve.engine.view.Internals;
import io.varve.nbd.NbdClient;
import io.varve.server.disk.DiskMeter;
import io.varve.server.disk.Histogram;
import java.io.ByteArrayInputStream;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.ByteBuffer;
import java.nio.file.Path;
import java.time.Instant;
import java.util.Arrays;
import java.util.List;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.concurrent.atomic.AtomicLong;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/// Limits on a served disk, and background work beside its client.
@Tag("slow")
class IoLimitsIT {
  private static final String SETTINGS = "/api/v1/pools/p/disks/a/settings";

  @TempDir Path folder;
  private ServerBed bed;

  @BeforeEach
  void start() throws IOException {
    bed = new ServerBed(folder).withDisk("a", 8 << 20);
  }

  @AfterEach
  void end() throws IOException {
    bed.close();
  }

  /// True if one of a few requests had to wait.
  private boolean isThrottled(NbdClient client) {
    DiskMeter meter = bed.server.disks().meters().get(bed.key("a"));
    long before = meter.throttledNanos();
    try {
      for (int i = 0; i < 4; i++) {
        client.read(0, ByteBuffer.allocate(256 << 10));
      }
    } catch (IOException e) {
      throw new UncheckedIOException(e);
    }
    return meter.throttledNanos() > before;
  }

  @Test
  void limitsReachAConnectedClientAndOutlastTheServer() throws IOException {
    try (NbdClient client = bed.connect("p/a")) {
      assertThat(isThrottled(client)).isFalse();
      assertThat(bed.call("PUT", SETTINGS, "{\"bandwidth\":\"2M\"}").body())
          .containsIgnoringWhitespaces("\"bytesPerSecond\":2097152", "\"served\":true");
      ServerBed.await(() -> isThrottled(client));
      assertThat(bed.call("GET", "/metrics", null).body())
          .contains("varve_disk_throttled_seconds_total{");
      bed.call("PUT", SETTINGS, "{\"bandwidth\":\"0\"}");
      ServerBed.await(() -> !isThrottled(client));
    }
    bed.call("PUT", SETTINGS, "{\"iops\":10}");
    bed.end();
    try (DiskServer next = bed.serving("p/a");
        NbdClient client = bed.connect("p/a")) {
      for (int i = 0; i < 5; i++) {
        client.read(0, ByteBuffer.allocate(512));
      }
      assertThat(next.disks().meters().get(bed.key("a")).throttledNanos()).isPositive();
    }
  }

  @Test
  void aLimitThatIsTooLowChangesNothing() throws IOException {
    for (String body : List.of("{}", "{\"iops\":-1}", "{\"iops\":100,\"bandwidth\":\"100\"}")) {
      assertThat(bed.call("PUT", SETTINGS, body).status()).as(body).isEqualTo(400);
    }
    assertThat(bed.call("GET", "/api/v1/pools/p/disks/a", null).body())
        .containsIgnoringWhitespaces("\"iops\":0,\"bytesPerSecond\":0");
  }

  @Test
  void aMergeAndAScrubInAnotherProgramYieldToAClient() throws IOException {
    bed.verbs.disks().create("p", "other", DiskSpec.of(64 << 20));
    byte[] data = new byte[32 << 20];
    Arrays.fill(data, (byte) 1);
    bed.verbs.data().write(at("other"), 0, new ByteArrayInputStream(data), data.length);
    bed.verbs.snapshots().create(at("other"), "base", SnapshotKindChoice.AUTO);
    bed.verbs.clones().fast(at("other@base"), "clone");
    AtomicLong now = new AtomicLong(System.currentTimeMillis());
    AtomicInteger pauses = new AtomicInteger();
    try (NbdClient client = bed.connect("p/a");
        Varve worker =
            Varve.open(
                bed.config()
                    .withClock(() -> Instant.ofEpochMilli(now.get()))
                    .withPause(_ -> pauses.incrementAndGet())
                    .withProgress((_, _, _) -> {
                      now.addAndGet(100);
                      beBusy(client);
                    }))) {
      worker.jobs().run(worker.clones().flatten(at("clone")).toString());
      assertThat(pauses.getAndSet(0)).as("pauses of the job").isPositive();
      Internals.of(worker).integrity().scrub(ScrubSpec.of("p"));
      assertThat(pauses.get()).as("pauses of the scrub").isPositive();
    }
  }

  /// Keeps the disk busy for a millisecond.
  private void beBusy(NbdClient client) {
    Histogram reads =
        bed.server.disks().meters().get(bed.key("a")).requests(DiskMeter.Request.READ);
    try {
      for (long end = reads.sum() + 1_000_000; reads.sum() < end; ) {
        client.read(0, ByteBuffer.allocate(1 << 20));
      }
    } catch (IOException e) {
      throw new UncheckedIOException(e);
    }
  }
}
