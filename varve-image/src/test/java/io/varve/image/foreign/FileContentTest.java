// SPDX-License-Identifier: Apache-2.0
package io.varve.image.foreign;

import static org.assertj.core.api.Assertions.assertThat;

import io.varve.image.storage.internal.MemoryStorage;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.charset.StandardCharsets;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

class FileContentTest {
  @ParameterizedTest
  @CsvSource({"KDMV, VMDK", "COWD, VMDK", "conectix, VHD", "vhdxfile, VHDX"})
  void aFileThatEndsAnywhereAfterItsSignatureIsRecognized(String signature, FileContent content)
      throws IOException {
    byte[] header = (signature + "\1".repeat(600)).getBytes(StandardCharsets.US_ASCII);
    for (int length = 0; length <= header.length; length++) {
      MemoryStorage file = new MemoryStorage("x");
      file.write(0, ByteBuffer.wrap(header, 0, length));

      assertThat(FileContent.of(file))
          .as("%d bytes", length)
          .isEqualTo(length < signature.length() ? FileContent.UNMARKED : content);
    }
  }
}
