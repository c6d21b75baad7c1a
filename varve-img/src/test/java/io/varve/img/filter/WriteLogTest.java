// SPDX-License-Identifier: Apache-2.0
package io.varve.img.filter;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.varve.image.storage.internal.MemoryStorage;
import io.varve.img.ImgException;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.ByteOrder;
import org.junit.jupiter.api.Test;

class WriteLogTest {
  private static final int SECTOR = 512;

  private final MemoryStorage log = new MemoryStorage("log");

  @Test
  void countsEntriesOfTheLogAtEachIntervalAndFlush() throws IOException, ImgException {
    WriteLog written = WriteLog.begin(log, SECTOR, 2);

    written.written(0, ByteBuffer.allocate(SECTOR));
    assertThat(entries()).isZero();
    written.discarded(SECTOR, SECTOR);
    assertThat(entries()).isEqualTo(2);
    written.flushed();
    assertThat(entries()).isEqualTo(3);
  }

  @Test
  void refusesALogWhoseEntriesEndBehindIt() throws IOException, ImgException {
    WriteLog written = WriteLog.begin(log, SECTOR, 1);
    written.written(0, ByteBuffer.allocate(SECTOR));
    log.write(SECTOR + Long.BYTES, ByteBuffer.allocate(Long.BYTES).putLong(-1).flip());

    assertThatThrownBy(() -> WriteLog.append(log, 1))
        .isInstanceOf(ImgException.class)
        .hasMessageContaining("log entry 0 ends behind the end of the log");
  }

  private long entries() throws IOException {
    ByteBuffer count = ByteBuffer.allocate(Long.BYTES).order(ByteOrder.LITTLE_ENDIAN);
    log.read(2 * Long.BYTES, count);
    return count.getLong(0);
  }
}
