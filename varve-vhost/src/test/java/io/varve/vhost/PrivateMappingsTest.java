// SPDX-License-Identifier: Apache-2.0
package io.varve.vhost;

import static org.assertj.core.api.Assertions.assertThat;

import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.channels.FileChannel;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardOpenOption;
import java.util.List;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

class PrivateMappingsTest {
  @ParameterizedTest
  @ValueSource(booleans = {true, false})
  void memoryThatIsNotSharedIsRecognized(boolean shared, @TempDir Path folder) throws IOException {
    Path file = Files.write(folder.resolve("ram"), new byte[4096]);
    try (FileChannel channel =
        FileChannel.open(file, StandardOpenOption.READ, StandardOpenOption.WRITE)) {
      ByteBuffer ram =
          channel.map(
              shared ? FileChannel.MapMode.READ_WRITE : FileChannel.MapMode.PRIVATE, 0, 4096);
      List<Long> addresses =
          Files.readAllLines(Path.of("/proc/self/maps")).stream()
              .filter(line -> line.endsWith(file.toString()))
              .map(line -> Long.parseLong(line.substring(0, line.indexOf('-')), 16))
              .toList();

      assertThat(addresses).hasSize(1);
      assertThat(PrivateMappings.contain(ProcessHandle.current().pid(), addresses))
          .isEqualTo(!shared);
      // Keeps the mapping alive until here.
      assertThat(ram.get(0)).isZero();
    }
  }
}
