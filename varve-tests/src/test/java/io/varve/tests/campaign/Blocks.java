// SPDX-License-Identifier: Apache-2.0
package io.varve.tests.campaign;

import io.varve.testkit.Stamp;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Arrays;
import java.util.List;
import java.util.stream.IntStream;

/// The layout of the campaign's disks. Write number N goes to block N modulo [#COUNT], and every
/// sector records its offset and N.
final class Blocks {
  static final int COUNT = 251;
  static final int SIZE = 4096;

  /// Neighbours share a cluster, and a snapshot makes the next writes allocate.
  private static final int SPACING = 5 * SIZE;

  static final String DISK_SIZE = "8M";

  /// Where [Stamp] puts the number of the write.
  private static final int NUMBER_OFFSET = 16;

  private Blocks() {}

  static int of(long number) {
    return (int) (number % COUNT);
  }

  static int offset(int block) {
    return block * SPACING;
  }

  static byte[] data(long number) {
    return Stamp.data(offset(of(number)), SIZE, number).array();
  }

  /// What each block of a raw image contains; see [History.Read#blocks]. Deletes the image.
  static List<Long> consume(Path raw) throws IOException {
    byte[] image = Files.readAllBytes(raw);
    Files.delete(raw);
    return IntStream.range(0, COUNT)
        .mapToObj(
            block -> number(block, Arrays.copyOfRange(image, offset(block), offset(block) + SIZE)))
        .toList();
  }

  private static long number(int block, byte[] content) {
    if (Arrays.equals(content, new byte[SIZE])) {
      return History.ZEROS;
    }
    long number = ByteBuffer.wrap(content).getLong(NUMBER_OFFSET);
    return of(number) == block && Arrays.equals(content, data(number)) ? number : History.GARBAGE;
  }
}
