// SPDX-License-Identifier: Apache-2.0
package io.varve.tests.image;

import static org.assertj.core.api.Assertions.assertThat;

import io.varve.image.GuestOffset;
import io.varve.image.LayerFormat;
import io.varve.image.chain.Chain;
import io.varve.image.chain.ChainOptions;
import io.varve.image.chain.OpenGate;
import io.varve.image.op.internal.ImageDamage;
import io.varve.image.qcow2.Qcow2Layer;
import io.varve.testkit.QemuTools;
import java.io.IOException;
import java.io.RandomAccessFile;
import java.nio.ByteBuffer;
import java.nio.file.Path;
import java.util.List;
import java.util.Optional;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

/// What QEMU and Varve write is sound, and no longer once its data is cut off.
@Tag("interop")
class ImageDamageIT {
  private static final long SIZE = (8 << 20) + 512;

  private final QemuTools qemu = QemuTools.require();
  private Path image;

  @BeforeEach
  void nameImage(@TempDir Path folder) {
    image = folder.resolve("image");
  }

  private Chain open(boolean writable) throws IOException {
    OpenGate gate = OpenGate.anyPlainFile().withDataFilesFrom(Path.of("/"));
    return Chain.open(
        image,
        LayerFormat.QCOW2,
        ChainOptions.readOnly(gate).withWritable(writable).withDirectIo(true));
  }

  private Optional<String> damage() throws IOException {
    try (Chain chain = open(false)) {
      return ImageDamage.find(chain, true);
    }
  }

  private static void resize(Path file, long change) throws IOException {
    try (RandomAccessFile open = new RandomAccessFile(file.toFile(), "rw")) {
      open.setLength(open.length() + change);
    }
  }

  @ParameterizedTest
  @ValueSource(strings = {"compat=0.10", "cluster_size=2M", "extended_l2=on"})
  void findsATruncatedLastCluster(String options) throws IOException {
    qemu.create(image, SIZE, options);
    qemu.io(image, List.of("write -P 1 4k 512"));
    assertThat(damage()).isEmpty();
    try (Chain chain = open(true)) {
      chain.write(GuestOffset.of(4 << 20), ByteBuffer.allocate(512).put(0, (byte) 1));
    }
    assertThat(damage()).isEmpty();
    qemu.io(image, List.of("write -P 2 6M 2M"));
    resize(image, -512);
    assertThat(damage()).contains(image + " is truncated");
  }

  @Test
  void acceptsPreallocatedMetadata() throws IOException {
    qemu.create(image, SIZE, "preallocation=metadata");
    assertThat(damage()).isEmpty();
  }

  @Test
  void findsATruncatedCompressedCluster() throws IOException {
    qemu.create(image, SIZE, "compat=1.1");
    qemu.io(image, List.of("write -c -P 1 0 64k"));
    assertThat(damage()).isEmpty();
    resize(image, 8 - image.toFile().length() % (64 << 10));
    assertThat(damage()).isPresent();
  }

  @Test
  void findsATruncatedDataFile() throws IOException {
    Path data = image.resolveSibling("data");
    qemu.create(image, 8 << 20, "data_file=" + data);
    qemu.io(image, List.of("write -P 1 7M 1M"));
    assertThat(damage()).isEmpty();
    resize(data, -4096);
    assertThat(damage()).contains(image + " is truncated");
  }

  @Test
  void acceptsTheStaleRefcountsOfACrashButNoLostData() throws IOException {
    qemu.create(image, SIZE, "lazy_refcounts=on");
    qemu.ioRun(image, List.of("-t", "writethrough"), List.of("write -P 1 0 1M", "sigraise 9"));
    try (Chain chain = open(false)) {
      assertThat(((Qcow2Layer) chain.top()).info().dirty()).isTrue();
    }
    assertThat(qemu.img("check", image.toString()).exit()).isEqualTo(2);
    assertThat(damage()).isEmpty();
    resize(image, -(128 << 10));
    assertThat(damage()).isPresent();
  }

  @ParameterizedTest
  @ValueSource(booleans = {false, true})
  void findsAClusterWithTwoUsesAfterACrash(boolean table) throws IOException {
    qemu.create(image, SIZE, "lazy_refcounts=on");
    qemu.io(image, List.of("write -P 1 0 1M"));
    assertThat(qemu.img("snapshot", "-c", "shared", image.toString()).exit()).isZero();
    qemu.ioRun(image, List.of("-t", "writethrough"), List.of("write -P 2 0 128k", "sigraise 9"));
    assertThat(damage()).isEmpty();
    try (RandomAccessFile file = new RandomAccessFile(image.toFile(), "rw")) {
      // Points the second guest cluster at the L2 table, or at the data of the first.
      file.seek(40);
      file.seek(file.readLong());
      long l1Entry = file.readLong();
      file.seek(l1Entry & Long.MAX_VALUE);
      long l2Entry = file.readLong();
      file.writeLong(table ? l1Entry : l2Entry);
    }
    assertThat(damage()).get().asString().contains("is damaged");
  }

  @Test
  void acceptsLeakedClusters() throws IOException {
    qemu.create(image, SIZE, "compat=1.1");
    qemu.io(image, List.of("write -P 1 0 1M"));
    try (RandomAccessFile file = new RandomAccessFile(image.toFile(), "rw")) {
      // Drops the first entry of the L1 table.
      file.seek(40);
      file.seek(file.readLong());
      file.writeLong(0);
    }
    assertThat(qemu.img("check", image.toString()).exit()).isEqualTo(3);
    assertThat(damage()).isEmpty();
  }
}
