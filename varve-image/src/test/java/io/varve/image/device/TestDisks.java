// SPDX-License-Identifier: Apache-2.0
package io.varve.image.device;

import static org.junit.jupiter.api.Assumptions.assumeTrue;

import io.varve.ffi.IoMemory;
import io.varve.image.BackingReference;
import io.varve.image.LayerFormat;
import io.varve.image.chain.Chain;
import io.varve.image.chain.ChainOptions;
import io.varve.image.chain.OpenGate;
import io.varve.image.qcow2.Qcow2Create;
import io.varve.image.qcow2.Qcow2CreateOptions;
import io.varve.image.storage.FileAccess;
import io.varve.image.storage.FileStorage;
import io.varve.image.storage.LockMode;
import io.varve.image.storage.internal.FileSystemKind;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.MappedByteBuffer;
import java.nio.channels.FileChannel;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;

/// The layers of one test disk, and their pages in the host's cache.
final class TestDisks {
  static final int SIZE = 16 << 20;

  private final Path folder;
  private final List<Path> layers = new ArrayList<>();

  TestDisks(Path folder) {
    this.folder = folder;
  }

  Path layer(int number) {
    return layers.get(number);
  }

  /// Creates the next layer.
  Path addLayer() throws IOException {
    Path file = folder.resolve(layers.size() + ".qcow2");
    BackingReference base =
        layers.isEmpty() ? null : new BackingReference(layers.getLast().toString(), "qcow2");
    try (FileStorage storage = FileStorage.create(file, LockMode.WRITER)) {
      Qcow2Create.create(
          storage, Qcow2CreateOptions.ofSize(SIZE).withExtendedL2(true).withBacking(base));
    }
    layers.add(file);
    return file;
  }

  Chain open(boolean direct) throws IOException {
    assumeTrue(!FileSystemKind.of(folder).equals("tmpfs"), "tmpfs is its own page cache");
    if (layers.isEmpty()) {
      addLayer();
    }
    ChainOptions options = ChainOptions.readWrite(OpenGate.anyPlainFile()).withDirectIo(direct);
    return Chain.open(layers.getLast(), LayerFormat.QCOW2, options);
  }

  void dropCache() throws IOException {
    for (Path file : layers) {
      try (FileStorage storage = FileStorage.open(file, FileAccess.READ_ONLY, LockMode.NONE)) {
        storage.dropCache();
      }
    }
  }

  /// Asks `mincore(2)`.
  long cachedBytes() throws IOException {
    long cached = 0;
    for (Path file : layers) {
      try (FileChannel channel = FileChannel.open(file)) {
        MappedByteBuffer all = channel.map(FileChannel.MapMode.READ_ONLY, 0, channel.size());
        for (int at = 0; at + IoMemory.PAGE <= all.capacity(); at += IoMemory.PAGE) {
          cached += all.slice(at, IoMemory.PAGE).isLoaded() ? IoMemory.PAGE : 0;
        }
      }
    }
    return cached;
  }

  static ByteBuffer filled(int length, int value) {
    ByteBuffer buffer = IoMemory.allocate(length);
    while (buffer.hasRemaining()) {
      buffer.put((byte) value);
    }
    return buffer.flip();
  }

  static byte[] bytes(ByteBuffer buffer) {
    byte[] bytes = new byte[buffer.capacity()];
    buffer.get(0, bytes);
    return bytes;
  }
}
