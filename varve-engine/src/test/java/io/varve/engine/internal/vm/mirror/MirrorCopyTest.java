// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.vm.mirror;

import static org.assertj.core.api.Assertions.assertThat;

import io.varve.engine.vm.VmBackup;
import io.varve.image.GuestOffset;
import io.varve.image.LayerFormat;
import io.varve.image.chain.Chain;
import io.varve.image.chain.ChainOptions;
import io.varve.image.chain.OpenGate;
import io.varve.image.qcow2.Qcow2Create;
import io.varve.image.qcow2.Qcow2CreateOptions;
import io.varve.image.storage.FileStorage;
import io.varve.image.storage.LockMode;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.file.Path;
import java.util.BitSet;
import java.util.List;
import java.util.concurrent.atomic.AtomicInteger;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

class MirrorCopyTest {
  private static final long GIB = 1L << 30;
  private static final long SIZE = 1024 * GIB + 512;

  @TempDir Path folder;

  @Test
  void aThinDiskIsCopiedWithFewQueries() throws IOException {
    List<Long> data = List.of(0L, 5 * GIB, 64 * GIB - 1, 64 * GIB, SIZE - 1);
    List<Long> stale = List.of(3 * GIB, 63 * GIB, 700 * GIB);
    AtomicInteger queries = new AtomicInteger();
    try (Chain source = create("source", data);
        Chain mirror = create("mirror", stale)) {
      VmBackup.Image image = new ChainImage(source);
      VmBackup.Image counting =
          new VmBackup.Image() {
            @Override
            public long size() {
              return SIZE;
            }

            @Override
            public BitSet data(long offset, long length) throws IOException {
              queries.incrementAndGet();
              return image.data(offset, length);
            }

            @Override
            public BitSet changed(long offset, long length) {
              return null;
            }

            @Override
            public void read(long offset, ByteBuffer target) throws IOException {
              image.read(offset, target);
            }
          };

      assertThat(new MirrorCopy(counting, mirror, (_, _) -> {}, _ -> {}).run()).isTrue();

      assertThat(data).allSatisfy(at -> assertThat(byteAt(mirror, at)).isOne());
      assertThat(stale).allSatisfy(at -> assertThat(byteAt(mirror, at)).isZero());
    }
    assertThat(queries).hasValue(17);
  }

  private Chain create(String name, List<Long> ones) throws IOException {
    Path file = folder.resolve(name);
    try (FileStorage storage = FileStorage.create(file, LockMode.WRITER)) {
      Qcow2Create.create(storage, Qcow2CreateOptions.ofSize(SIZE));
    }
    Chain chain =
        Chain.open(file, LayerFormat.QCOW2, ChainOptions.readWrite(OpenGate.anyPlainFile()));
    for (long at : ones) {
      chain.write(GuestOffset.of(at), ByteBuffer.wrap(new byte[] {1}));
    }
    return chain;
  }

  private static byte byteAt(Chain chain, long offset) throws IOException {
    ByteBuffer one = ByteBuffer.allocate(1);
    chain.read(GuestOffset.of(offset), one);
    return one.get(0);
  }
}
