// SPDX-License-Identifier: Apache-2.0
package io.varve.cli.command;

import static java.nio.charset.StandardCharsets.UTF_8;

import io.varve.cli.UsageException;
import java.io.IOException;
import java.io.InputStream;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Arrays;

/// Reads the small text files that options name: passwords, credentials and certificates.
final class SecretFile {
  private static final int LARGEST_FILE = 512 << 10;

  private SecretFile() {}

  /// Without a byte order mark and surrounding white space, as restic reads it.
  static String password(Path file) throws IOException {
    return read(file).replaceFirst("^\uFEFF", "").replaceAll("(?U)\\A\\s+|\\s+\\z", "");
  }

  static String read(Path file) throws IOException {
    try (InputStream in = Files.newInputStream(file)) {
      byte[] bytes = in.readNBytes(LARGEST_FILE + 1);
      String text = new String(bytes, UTF_8);
      if (bytes.length > LARGEST_FILE || !Arrays.equals(bytes, text.getBytes(UTF_8))) {
        throw new UsageException(file + " is not a small text file", "save it as UTF-8");
      }
      return text;
    }
  }
}
