// SPDX-License-Identifier: Apache-2.0
package io.varve.image.qcow2;

import static java.nio.charset.StandardCharsets.ISO_8859_1;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.varve.image.Below;
import io.varve.image.CorruptImageException;
import io.varve.image.GuestOffset;
import io.varve.image.qcow2.check.CheckProgress;
import io.varve.image.qcow2.check.Qcow2Check;
import io.varve.image.qcow2.format.BitmapDirectoryEntry;
import io.varve.image.storage.internal.MemoryStorage;
import java.io.IOException;
import java.nio.ByteBuffer;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

/// Small images that once caused an unchecked exception.
class HostileQcow2Test {
  private final MemoryStorage file = new MemoryStorage("image");

  private ByteBuffer content() {
    return ByteBuffer.wrap(file.toByteArray());
  }

  @Test
  void refusesABitmapTableThatEndsBeyondTheLastOffset() throws IOException {
    Qcow2Create.create(file, Qcow2CreateOptions.ofSize(128 << 20).withClusterBits(9));
    try (Qcow2Layer layer = Qcow2Layer.open(file.reopen(false), Qcow2Options.readWrite())) {
      layer.bitmaps().add("changes", 512, true);
    }
    int name = new String(content().array(), ISO_8859_1).lastIndexOf("changes");
    file.write(
        name - BitmapDirectoryEntry.FIXED_LENGTH,
        ByteBuffer.allocate(Long.BYTES).putLong(0, Long.MAX_VALUE - 511));

    assertThatThrownBy(() -> Qcow2Layer.open(file, Qcow2Options.readOnly()))
        .isInstanceOf(CorruptImageException.class);
  }

  @Test
  void refusesARefcountBlockThatEndsBeyondTheLastOffset() throws IOException {
    Qcow2Create.create(file, Qcow2CreateOptions.ofSize(1 << 20).withClusterBits(9));
    long table = content().getLong(48);
    file.write(table, ByteBuffer.allocate(Long.BYTES).putLong(0, Long.MAX_VALUE - 511));

    assertThat(Qcow2Check.check(file, CheckProgress.NONE).sound()).isFalse();
    assertThatThrownBy(this::writeFirstByte).isInstanceOf(CorruptImageException.class);
  }

  @ParameterizedTest
  @ValueSource(longs = {-1L << 40, Long.MIN_VALUE, Long.MAX_VALUE - 511})
  void reportsALuksHeaderAtAnImpossibleOffset(long offset) throws IOException {
    Qcow2Create.create(file, Qcow2CreateOptions.ofSize(1 << 20).withClusterBits(9));
    file.write(32, ByteBuffer.allocate(Integer.BYTES).putInt(0, 2));
    ByteBuffer extensions = ByteBuffer.allocate(32);
    extensions.putInt(0x0537be77).putInt(16).putLong(offset).putLong(1 << 20);
    file.write(content().getInt(100), extensions.clear());

    assertThat(Qcow2Check.check(file, CheckProgress.NONE).sound()).isFalse();
  }

  private void writeFirstByte() throws IOException {
    try (Qcow2Layer layer = Qcow2Layer.open(file, Qcow2Options.readWrite())) {
      layer.write(GuestOffset.ZERO, ByteBuffer.allocate(1), Below.NOTHING);
    }
  }

  /// As for an L1 table there, when a reader replays a redo log in memory.
  @Test
  void reservesMemoryAtTheLastOffset() throws IOException {
    file.reserve(Long.MAX_VALUE - 511, Long.BYTES);

    assertThat(file.allocatedBytes()).isEqualTo(4096);
  }
}
