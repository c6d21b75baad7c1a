// SPDX-License-Identifier: Apache-2.0
package io.varve.cli.command;

import io.varve.cli.UsageException;
import java.io.ByteArrayInputStream;
import java.io.IOException;
import java.io.InputStream;
import java.nio.charset.CharacterCodingException;
import java.nio.file.Files;
import java.nio.file.Path;
import org.yaml.snakeyaml.reader.UnicodeReader;

/// Reads the small text files that options name, such as passwords, certificates and user data.
final class TextFile {
  private static final int MAX_BYTES = 512 << 10;

  private TextFile() {}

  /// Without surrounding white space, as restic reads it.
  static String password(Path file) throws IOException {
    return read(file).replaceAll("(?U)\\A\\s+|\\s+\\z", "");
  }

  /// Reads UTF-8, or UTF-16 with a byte order mark, which PowerShell writes. Removes the mark.
  static String read(Path file) throws IOException {
    if (Files.isDirectory(file)) {
      throw new UsageException(file + " is a directory", "give a file");
    }
    try (InputStream in = Files.newInputStream(file)) {
      byte[] bytes = in.readNBytes(MAX_BYTES + 1);
      if (bytes.length > MAX_BYTES) {
        throw new UsageException(
            file + " is larger than " + (MAX_BYTES >> 10) + " KiB", "give a smaller file");
      }
      return new UnicodeReader(new ByteArrayInputStream(bytes)).readAllAsString();
    } catch (CharacterCodingException _) {
      throw new UsageException(file + " is not UTF-8 text", "save it uncompressed, as UTF-8");
    }
  }
}
