// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.disk;

import static org.assertj.core.api.Assertions.assertThat;

import java.io.IOException;
import java.nio.channels.FileChannel;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardOpenOption;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

class DeletedFileScanTest {
  @TempDir Path folder;

  @Test
  void countsDeletedLayersThatAProcessHasOpen() throws IOException {
    long self = ProcessHandle.current().pid();
    Path real = folder.toRealPath();
    Path gone = real.resolve("gone.qcow2");
    Path there = real.resolve("there.qcow2");
    try (FileChannel _ = create(gone);
        FileChannel _ = create(there)) {
      Files.delete(gone);
      assertThat(DeletedFileScan.deleted(self, real)).isEqualTo(1);
      assertThat(DeletedFileScan.deleted(self, real.resolve("other"))).isZero();
    }
    assertThat(DeletedFileScan.deleted(self, real)).isZero();
  }

  private static FileChannel create(Path file) throws IOException {
    return FileChannel.open(file, StandardOpenOption.CREATE_NEW, StandardOpenOption.WRITE);
  }
}
