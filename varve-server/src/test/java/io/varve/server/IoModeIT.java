// SPDX-License-Identifier: Apache-2.0
package io.varve.server;

import static io.varve.server.ServerBed.at;
import static org.assertj.core.api.Assertions.assertThat;
import static org.junit.jupiter.api.Assumptions.assumeFalse;

import io.varve.engine.model.SnapshotKindChoice;
import io.varve.engine.view.Internals;
import io.varve.image.storage.FileAccess;
import io.varve.image.storage.FileStorage;
import io.varve.image.storage.LockMode;
import io.varve.image.storage.internal.FileSystemKind;
import io.varve.nbd.ClientOptions;
import io.varve.nbd.NbdAddress;
import io.varve.nbd.NbdClient;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.MappedByteBuffer;
import java.nio.channels.FileChannel;
import java.nio.file.Path;
import java.util.List;
import java.util.Random;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

class IoModeIT {
  private static final String POOL = "/api/v1/pools/p";
  private static final String DISK = POOL + "/disks/a";
  private static final int DATA = 4 << 20;
  private static final int PAGE = 4096;

  @TempDir Path folder;

  private static String setting(String configured, String effective) {
    return "\"ioMode\":{\"configured\":\"%s\",\"effective\":\"%s\"}"
        .formatted(configured, effective);
  }

  private static String set(ServerBed bed, String subject, String mode) throws IOException {
    return bed.call("PUT", subject + "/settings", "{\"ioMode\":\"%s\"}".formatted(mode)).body();
  }

  private static Path activeLayer(ServerBed bed) {
    return Internals.of(bed.verbs).diskHost().files(List.of(at("a"))).getFirst();
  }

  /// Asks `mincore(2)`.
  private static long cachedBytes(Path file) throws IOException {
    try (FileChannel channel = FileChannel.open(file)) {
      MappedByteBuffer all = channel.map(FileChannel.MapMode.READ_ONLY, 0, channel.size());
      long cached = 0;
      for (int at = 0; at + PAGE <= all.capacity(); at += PAGE) {
        cached += all.slice(at, PAGE).isLoaded() ? PAGE : 0;
      }
      return cached;
    }
  }

  /// Writes and reads at an odd offset, and returns what that leaves in the page cache.
  private static long cachedByClient(ServerBed bed, int directMetric) throws IOException {
    byte[] data = new byte[DATA];
    new Random(1).nextBytes(data);
    ByteBuffer read = ByteBuffer.allocate(DATA);
    try (NbdClient client = bed.connect("p/a")) {
      client.write(3, ByteBuffer.wrap(data));
      client.read(3, read);
      assertThat(read.array()).isEqualTo(data);
      assertThat(bed.call("GET", "/metrics", null).body())
          .containsPattern("varve_disk_direct_io\\{.*} " + directMetric);
    }
    ServerBed.awaitNoClient(bed.server);
    return cachedBytes(activeLayer(bed));
  }

  @Test
  void aDiskFollowsItsPoolUnlessItHasItsOwnMode() throws IOException {
    assumeFalse(FileSystemKind.of(folder).equals("tmpfs"), "tmpfs is its own page cache");
    try (ServerBed bed = new ServerBed(folder).withDisk("a", 8 << 20)) {
      assertThat(bed.call("GET", POOL, null).body())
          .containsIgnoringWhitespaces(setting("default", "buffered"));
      assertThat(set(bed, POOL, "direct")).containsIgnoringWhitespaces(setting("direct", "direct"));
      assertThat(bed.call("GET", DISK, null).body())
          .containsIgnoringWhitespaces(setting("default", "direct"));
      assertThat(cachedByClient(bed, 1)).isLessThan(DATA / 8);

      Path frozen = activeLayer(bed);
      bed.verbs.snapshots().create(at("a"), "s", SnapshotKindChoice.AUTO);
      try (FileStorage file = FileStorage.open(frozen, FileAccess.READ_ONLY, LockMode.NONE)) {
        file.dropCache();
      }
      try (NbdClient client =
          NbdClient.open(NbdAddress.parse(bed.uri("p/a@s")), ClientOptions.readOnly())) {
        client.read(0, ByteBuffer.allocate(DATA));
      }
      assertThat(cachedBytes(frozen)).isLessThan(DATA / 8);

      assertThat(set(bed, DISK, "buffered"))
          .containsIgnoringWhitespaces(setting("buffered", "buffered"));
      assertThat(cachedByClient(bed, 0)).isGreaterThanOrEqualTo(DATA);
      assertThat(set(bed, DISK, "default"))
          .containsIgnoringWhitespaces(setting("default", "direct"));
    }
  }
}
