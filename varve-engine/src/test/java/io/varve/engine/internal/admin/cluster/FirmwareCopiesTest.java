// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.admin.cluster;

import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.varve.engine.RefusedException;
import io.varve.engine.vm.VmFile;
import java.io.IOException;
import java.io.RandomAccessFile;
import java.nio.file.Path;
import java.util.List;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

class FirmwareCopiesTest {
  @TempDir Path folder;

  @Test
  void aCopyThatCouldNotBeReadIsRefused() throws IOException {
    Path variables = folder.resolve("vars");
    try (RandomAccessFile file = new RandomAccessFile(variables.toFile(), "rw")) {
      file.setLength(256 << 20);
    }

    assertThatThrownBy(() -> FirmwareCopies.digest(List.of(new VmFile("uefi-vars", variables))))
        .isInstanceOf(RefusedException.class);
  }
}
