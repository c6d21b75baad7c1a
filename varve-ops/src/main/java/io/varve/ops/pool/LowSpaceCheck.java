// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.pool;

import io.varve.api.pool.LowSpace;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.stream.Stream;

/// Finds file systems that are nearly full: less than 10 % and less than 50 GiB free.
public final class LowSpaceCheck {
  private static final int MIN_PERCENT = 10;
  private static final long ENOUGH_BYTES = 50L << 30;

  private LowSpaceCheck() {}

  public static List<LowSpace> of(Stream<Path> folders) {
    return folders
        .distinct()
        .filter(Files::isDirectory)
        .map(Path::toFile)
        .map(folder ->
            new LowSpace(folder.getPath(), folder.getUsableSpace(), folder.getTotalSpace()))
        .filter(each -> isLow(each.freeBytes(), each.totalBytes()))
        .toList();
  }

  public static boolean isLow(long freeBytes, long totalBytes) {
    return freeBytes < Math.min(totalBytes / 100 * MIN_PERCENT, ENOUGH_BYTES);
  }
}
