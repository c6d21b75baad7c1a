// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.store.metadata;

import java.nio.charset.StandardCharsets;
import java.util.HexFormat;
import java.util.zip.CRC32C;
import org.jspecify.annotations.Nullable;

/// The line that ends a transaction. It identifies the log's history up to that point.
///
/// @param checksum the CRC-32C of all bytes since the previous commit line
record CommitLine(long number, int checksum) {
  static final CommitLine NONE = new CommitLine(0, 0);

  /// An upper bound on the length of a commit line.
  static final int LONGEST = 32;

  static CommitLine over(byte[] bytes, int from, int to, long number) {
    CRC32C sum = new CRC32C();
    sum.update(bytes, from, to - from);
    return new CommitLine(number, (int) sum.getValue());
  }

  /// Returns null if the range, which includes the line feed, is not a commit line.
  static @Nullable CommitLine parse(byte[] bytes, int from, int to) {
    int hex = to - 9;
    if (hex - from < 4 || to - from > LONGEST) {
      return null;
    }
    String text = new String(bytes, from, to - from, StandardCharsets.ISO_8859_1);
    try {
      CommitLine line =
          new CommitLine(
              Long.parseLong(text, 2, hex - from - 1, 10),
              HexFormat.fromHexDigits(text, hex - from, hex - from + 8));
      return line.text().equals(text) ? line : null;
    } catch (IllegalArgumentException _) {
      return null;
    }
  }

  private String text() {
    return "=\t" + number + "\t" + HexFormat.of().toHexDigits(checksum) + "\n";
  }

  byte[] bytes() {
    return text().getBytes(StandardCharsets.US_ASCII);
  }
}
