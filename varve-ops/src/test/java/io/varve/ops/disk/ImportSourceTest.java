// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.disk;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.varve.engine.ProblemCode;
import io.varve.engine.RefusedException;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;

/// A VM's configuration is refused with the names of its disks, whatever it contains.
@Timeout(value = 60, threadMode = Timeout.ThreadMode.SEPARATE_THREAD)
class ImportSourceTest {
  @TempDir Path folder;

  private void assertRefused(String text) throws IOException {
    Path file = Files.writeString(folder.resolve("vm"), text);

    assertThatThrownBy(() -> ImportSource.of(file, null))
        .isInstanceOfSatisfying(
            RefusedException.class,
            e -> assertThat(e.code()).isEqualTo(ProblemCode.IMPORT_REFUSED));
  }

  @Test
  void aDiskWhoseNameIsNoPath() throws IOException {
    assertRefused("<Envelope><File id='f' href='a%00'/><Disk fileRef='f'/></Envelope>");
  }

  @Test
  void aVmxFileWithOnlyCarriageReturns() throws IOException {
    assertRefused("virtualHW.version" + "\r".repeat(1 << 20));
  }

  @Test
  void aVboxFileWithUnclosedElements() throws IOException {
    assertRefused("<VirtualBox >" + "<HardDisk ".repeat(100_000));
  }
}
