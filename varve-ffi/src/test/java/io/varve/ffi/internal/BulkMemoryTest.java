// SPDX-License-Identifier: Apache-2.0
package io.varve.ffi.internal;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatExceptionOfType;

import io.varve.ffi.Fd;
import java.nio.ByteBuffer;
import java.nio.file.Files;
import java.nio.file.Path;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

class BulkMemoryTest {
  @ParameterizedTest
  @ValueSource(ints = {1, 4096 + 1, 2 << 20, (8 << 20) + 512})
  void isZeroAndAsLongAsAsked(int size) {
    try (BulkMemory memory = new BulkMemory(size)) {
      ByteBuffer bytes = memory.bytes();

      assertThat(bytes.capacity()).isEqualTo(size);
      assertThat(bytes.alignmentOffset(0, 4096)).isZero();
      assertThat(bytes.get(0)).isZero();
      assertThat(bytes.put(size - 1, (byte) 7).get(size - 1)).isEqualTo((byte) 7);
    }
  }

  @Test
  void takesWhatIsReadFromAFile(@TempDir Path folder) throws Exception {
    Path file = folder.resolve("f");
    Files.write(file, new byte[] {1, 2, 3});
    try (BulkMemory memory = new BulkMemory(4 << 20);
        Fd fd = Fd.open(file, 0)) {
      ByteBuffer into = memory.bytes().slice(1 << 20, 3);
      fd.pread(0, into);

      assertThat(into.flip().get(2)).isEqualTo((byte) 3);
    }
  }

  @Test
  void cannotBeReachedOnceItIsClosed() {
    BulkMemory memory = new BulkMemory(4096);
    ByteBuffer kept = memory.bytes();
    memory.close();

    assertThatExceptionOfType(IllegalStateException.class).isThrownBy(() -> kept.get(0));
  }
}
