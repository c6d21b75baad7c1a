// SPDX-License-Identifier: Apache-2.0
package io.varve.img.open;

import static org.assertj.core.api.Assertions.assertThat;

import io.varve.image.storage.internal.MemoryStorage;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.util.HexFormat;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

class ProbeTest {
  /// Taken for raw, the index of such an image would be shown, and copied, as a disk.
  @ParameterizedTest
  @CsvSource({
    "514649fb00000003, qcow2",
    "514649fb00000001, qcow",
    "4c554b53babe0001, luks",
    "5145440000000001, qed",
    "576974686f75744672656553706163650200000000, parallels",
    "576974686f75744672656553706163650300000000, raw",
    "426f636873205669727475616c20484420496d616765000000000000000000005265646f6c6f6700000000000000000047726f77696e6700000000000000000000000200,"
        + " bochs",
    "426f636873205669727475616c20484420496d616765000000000000000000005265646f6c6f6700000000000000000047726f77696e6700000000000000000000000300,"
        + " raw",
    "23212f62696e2f73680a2356322e3020466f726d61740a6d6f6470726f626520636c6f6f702066696c653d2430202626206d6f756e74202d72202d742069736f39363630202f6465762f636c6f6f702024310a,"
        + " cloop",
    "4c554b53babe0003, raw",
    "00, raw",
  })
  void knowsFormatsByTheirFirstBytes(String start, String format) throws IOException {
    try (MemoryStorage file = new MemoryStorage("image")) {
      file.write(0, ByteBuffer.wrap(HexFormat.of().parseHex(start)));
      file.truncate(1 << 20);

      assertThat(Probe.format(file, null)).isEqualTo(format);
    }
  }

  /// Its magic lies at the end of the file, where nobody looks for one.
  @Test
  void knowsADiskImageOfMacOsByItsName() throws IOException {
    try (MemoryStorage file = new MemoryStorage("image")) {
      assertThat(Probe.format(file, "empty.dmg")).isEqualTo("raw");
      file.truncate(1 << 20);

      assertThat(Probe.format(file, "disk.dmg")).isEqualTo("dmg");
      assertThat(Probe.format(file, "disk.img")).isEqualTo("raw");
      assertThat(Probe.format(file, null)).isEqualTo("raw");
    }
  }
}
