// SPDX-License-Identifier: Apache-2.0
package io.varve.server.frontend;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.varve.image.LayerFormat;
import io.varve.image.chain.Chain;
import io.varve.image.chain.ChainOptions;
import io.varve.image.chain.OpenGate;
import io.varve.image.device.BlockDevice;
import io.varve.image.device.ChainDevice;
import io.varve.image.qcow2.Qcow2Create;
import io.varve.image.qcow2.Qcow2CreateOptions;
import io.varve.image.storage.FileStorage;
import io.varve.image.storage.LockMode;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Arrays;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/// What a client must observe through any front end. A new protocol extends this class.
abstract class FrontEndContract {
  private static final int CLUSTER = 64 << 10;
  private static final long SIZE = 16L * CLUSTER;

  @TempDir Path folder;
  private Chain chain;

  /// Serves a device, and returns the device that a client of the protocol sees.
  abstract BlockDevice connect(BlockDevice served) throws IOException;

  @BeforeEach
  void createDisk() throws IOException {
    Path file = folder.resolve("disk.qcow2");
    try (FileStorage storage = FileStorage.create(file, LockMode.NONE)) {
      Qcow2Create.create(storage, Qcow2CreateOptions.ofSize(SIZE));
    }
    chain = Chain.open(file, LayerFormat.QCOW2, ChainOptions.readWrite(OpenGate.closed()));
  }

  @AfterEach
  void closeDisk() throws IOException {
    chain.close();
  }

  private static ByteBuffer filled(int value, int length) {
    byte[] bytes = new byte[length];
    Arrays.fill(bytes, (byte) value);
    return ByteBuffer.wrap(bytes);
  }

  private static byte[] read(BlockDevice device, long offset, int length) throws IOException {
    byte[] bytes = new byte[length];
    Arrays.fill(bytes, (byte) -1);
    device.read(offset, ByteBuffer.wrap(bytes));
    return bytes;
  }

  @Test
  void vectorsAreConsecutive() throws IOException {
    BlockDevice device = connect(new ChainDevice(chain, false));
    device.write(CLUSTER - 512, filled(1, 1024), filled(2, 4096), filled(3, 512));
    ByteBuffer[] parts = {filled(-1, 512), filled(-1, 1024), filled(-1, 4096), filled(-1, 512)};
    device.read(CLUSTER - 1024, parts);
    assertThat(device.size()).isEqualTo(SIZE);
    for (int i = 0; i < parts.length; i++) {
      assertThat(parts[i].array()).containsOnly(i);
    }
  }

  @Test
  void zeroAndDiscardChangeOnlyTheirRange() throws IOException {
    BlockDevice device = connect(new ChainDevice(chain, false));
    device.write(0, filled(7, 4 * CLUSTER));
    assertThat(device.zero(512, 1024, true, false)).isTrue();
    device.discard(2L * CLUSTER, CLUSTER);
    assertThat(read(device, 0, 512)).containsOnly(7);
    assertThat(read(device, 512, 1024)).containsOnly(0);
    assertThat(read(device, 1536, 2 * CLUSTER - 1536)).containsOnly(7);
    assertThat(read(device, 3L * CLUSTER, CLUSTER)).containsOnly(7);
    assertThat(device.status(2L * CLUSTER, CLUSTER).zero()).isTrue();
  }

  @Test
  void statusSeparatesDataFromHoles() throws IOException {
    BlockDevice device = connect(new ChainDevice(chain, false));
    device.write(CLUSTER, filled(1, CLUSTER));
    assertThat(device.status(0, SIZE)).isEqualTo(new BlockDevice.Extent(CLUSTER, true, 0));
    assertThat(device.status(CLUSTER, SIZE - CLUSTER))
        .isEqualTo(new BlockDevice.Extent(CLUSTER, false, 1));
  }

  @Test
  void aFlushWritesTheIndex() throws IOException {
    BlockDevice device = connect(new ChainDevice(chain, false));
    device.write(0, filled(5, 512));
    device.flush();
    Path copy = Files.copy(folder.resolve("disk.qcow2"), folder.resolve("copy.qcow2"));
    try (Chain stored =
        Chain.open(copy, LayerFormat.QCOW2, ChainOptions.readOnly(OpenGate.closed()))) {
      assertThat(read(new ChainDevice(stored, true), 0, 512)).containsOnly(5);
    }
  }

  @Test
  void aReadOnlyDeviceRefusesChanges() throws IOException {
    BlockDevice device = connect(new ChainDevice(chain, true));
    assertThat(device.readOnly()).isTrue();
    assertThatThrownBy(() -> device.write(0, filled(1, 512))).isInstanceOf(IOException.class);
    assertThatThrownBy(() -> device.zero(0, 512, true, false)).isInstanceOf(IOException.class);
    assertThat(read(device, 0, 512)).containsOnly(0);
  }

  @Test
  void failuresReachTheClient() throws IOException {
    BlockDevice device = connect(new ChainDevice(chain, false));
    chain.close();
    assertThatThrownBy(() -> device.write(0, filled(1, 512))).isInstanceOf(IOException.class);
    assertThatThrownBy(() -> read(device, 0, 512)).isInstanceOf(IOException.class);
  }
}
