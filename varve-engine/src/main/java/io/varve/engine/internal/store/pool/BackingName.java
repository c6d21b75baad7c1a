// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.store.pool;

import io.varve.image.storage.FileAccess;
import io.varve.image.storage.FileStorage;
import io.varve.image.storage.LockMode;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.regex.Matcher;
import java.util.regex.Pattern;

/// Reads the backing file name of a qcow2 image from the fixed fields of its header. This also
/// works for an image that Varve cannot open: an encrypted one, or one with unknown features.
public final class BackingName {
  private static final int MAGIC = 0x514649fb;
  private static final int OFFSET_AT = 8;
  private static final int LENGTH_AT = 16;
  private static final int LONGEST = 1023;
  private static final Pattern JSON_FILE = Pattern.compile("^json:.*filename\": ?\"([^\"]+)");

  private BackingName() {}

  /// Returns an empty string if the file is not a qcow2 image or has no backing file.
  static String of(Path file) throws IOException {
    try (FileStorage storage = FileStorage.open(file, FileAccess.READ_ONLY, LockMode.NONE)) {
      ByteBuffer header = ByteBuffer.allocate(LENGTH_AT + Integer.BYTES);
      storage.read(0, header);
      long offset = header.getLong(OFFSET_AT);
      if (header.getInt(0) != MAGIC || offset <= 0 || offset >= storage.size()) {
        return "";
      }
      ByteBuffer name = ByteBuffer.allocate(Math.clamp(header.getInt(LENGTH_AT), 0, LONGEST));
      storage.read(offset, name);
      return new String(name.array(), StandardCharsets.UTF_8);
    }
  }

  /// The real paths of a file and its backing files, as far as they exist and can be read.
  public static List<Path> chain(Path top) throws IOException {
    List<Path> chain = new ArrayList<>();
    Path file = top;
    while (Files.exists(file) && !chain.contains(file.toRealPath())) {
      chain.add(file.toRealPath());
      String name = Files.isReadable(file) && !Files.isDirectory(file) ? of(file) : "";
      Matcher json = JSON_FILE.matcher(name);
      name = json.find() ? json.group(1) : name.replaceFirst("^file:", "");
      if (name.isEmpty() || name.indexOf(0) >= 0) {
        break;
      }
      file = file.resolveSibling(name);
    }
    return chain;
  }
}
