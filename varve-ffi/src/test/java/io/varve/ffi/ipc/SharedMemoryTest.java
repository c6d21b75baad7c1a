// SPDX-License-Identifier: Apache-2.0
package io.varve.ffi.ipc;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import java.io.IOException;
import java.util.function.Consumer;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.EnumSource;

class SharedMemoryTest {
  private static final int SIZE = 4096;

  enum Access {
    GET_BYTE(memory -> memory.getUnsignedByte(0)),
    PUT_BYTE(memory -> memory.putByte(0, 1)),
    GET_SHORT(memory -> memory.getUnsignedShort(0)),
    PUT_SHORT(memory -> memory.putShort(0, 1)),
    GET_SHORT_ACQUIRE(memory -> memory.getUnsignedShortAcquire(0)),
    PUT_SHORT_RELEASE(memory -> memory.putShortRelease(0, 1)),
    GET_INT(memory -> memory.getInt(0)),
    PUT_INT(memory -> memory.putInt(0, 1)),
    GET_LONG(memory -> memory.getLong(0)),
    PUT_LONG(memory -> memory.putLong(0, 1)),
    COPY_FROM(memory -> memory.buffer(0, SIZE).get(new byte[SIZE])),
    COPY_TO(memory -> memory.buffer(0, SIZE).put(new byte[SIZE]));

    @SuppressWarnings("ImmutableEnumChecker")
    final Consumer<SharedMemory> action;

    Access(Consumer<SharedMemory> action) {
      this.action = action;
    }
  }

  /// The accessors are still interpreted here, as they are in a server that has just started.
  @ParameterizedTest
  @EnumSource
  void theJvmSurvivesAnAccessToTruncatedMemory(Access access) throws IOException {
    try (MemoryFile file = MemoryFile.create("test", SIZE);
        SharedMemory memory = file.map(0, SIZE)) {
      access.action.accept(memory);
      file.resize(0);

      assertThatThrownBy(
              () -> {
                access.action.accept(memory);
                SharedMemory.checkFaults();
              })
          .isInstanceOf(InternalError.class);
    }
  }

  @Test
  void aReleaseWritesOneAlignedValue() throws IOException {
    try (MemoryFile file = MemoryFile.create("test", SIZE);
        SharedMemory memory = file.map(0, SIZE)) {
      memory.putShortRelease(2, 0x1fedc);

      assertThat(memory.getLong(0)).isEqualTo(0xfedc0000L);
      assertThatThrownBy(() -> memory.putShortRelease(1, 0))
          .isInstanceOf(IllegalArgumentException.class);
    }
  }
}
