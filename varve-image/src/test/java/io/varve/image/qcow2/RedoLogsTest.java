// SPDX-License-Identifier: Apache-2.0
package io.varve.image.qcow2;

import static org.assertj.core.api.Assertions.assertThat;

import io.varve.image.qcow2.redo.RedoHeader;
import io.varve.image.qcow2.redo.RedoLog;
import io.varve.image.qcow2.redo.RedoRecord;
import io.varve.image.storage.FileKey;
import java.io.IOException;
import java.nio.file.Path;
import java.util.UUID;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

class RedoLogsTest {
  private static final UUID DISK = new UUID(0, 0);

  @TempDir Path directory;

  @Test
  void aLogThatNamesNoValidPathIsLostButNoOrphan() throws IOException {
    RedoLogs logs = new RedoLogs(directory, "host", "boot", 16);
    RedoHeader header = new RedoHeader(DISK, DISK, logs.boot(), new FileKey(0, 0), "a\0b");
    try (RedoLog log = RedoLog.create(logs.path(DISK), header, 16)) {
      log.append(RedoRecord.table(0, 1 << 16));
    }

    logs.removeOrphans(_ -> false);

    assertThat(logs.hasLostWrites(DISK)).isTrue();
  }
}
