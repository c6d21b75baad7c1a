// SPDX-License-Identifier: Apache-2.0
package io.varve.img.open;

import io.varve.image.CorruptImageException;
import io.varve.image.words.CountsUnwritten;
import java.io.IOException;
import java.util.Arrays;
import java.util.List;
import java.util.Objects;

/// An image could not be closed as it should, because its file was made to fail (`blkdebug`). QEMU
/// says so and goes on: the exit code is that of the command. Any other image that cannot be
/// written out fails the command.
public final class UnwrittenException extends IOException {
  private static final long serialVersionUID = 1L;

  UnwrittenException(IOException cause) {
    super(cause);
  }

  /// What is said, a line for each part of the image that was not written.
  public List<String> lines() {
    IOException failure = (IOException) Objects.requireNonNull(getCause());
    return linesOf(failure, Failures.reason(failure));
  }

  /// As [#lines], for what an image threw when it was closed.
  public static List<String> linesOf(IOException failure, String reason) {
    String tables = "Failed to flush the L2 table cache: " + reason;
    if (failure instanceof CorruptImageException
        || Arrays.stream(failure.getSuppressed()).anyMatch(CountsUnwritten.class::isInstance)) {
      // Of the tables there is nothing to write.
      return List.of("Failed to flush the refcount block cache: " + reason);
    }
    return failure.getSuppressed().length == 0
        ? List.of(tables)
        : List.of(tables, "Failed to flush the refcount block cache: " + reason);
  }
}
