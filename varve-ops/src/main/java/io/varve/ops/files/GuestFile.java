// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.files;

import java.nio.charset.StandardCharsets;
import java.time.Instant;
import java.util.Locale;
import org.jspecify.annotations.Nullable;

/// A directory entry in a guest's file system.
///
/// @param rawName the name with one character for each byte
/// @param modified null if it was not read
/// @param access likewise
record GuestFile(
    long inode,
    String rawName,
    Kind kind,
    long size,
    @Nullable Instant modified,
    GuestAttributes.@Nullable Access access) {
  public enum Kind {
    FILE,
    FOLDER,
    LINK,
    FIFO,
    SOCKET,
    DEVICE;

    static Kind of(int mode) {
      return switch (mode & 0170000) {
        case 0100000 -> FILE;
        case 0040000 -> FOLDER;
        case 0120000 -> LINK;
        case 0010000 -> FIFO;
        case 0140000 -> SOCKET;
        default -> DEVICE;
      };
    }

    public String word() {
      return name().toLowerCase(Locale.ROOT);
    }
  }

  GuestFile withModified(@Nullable Instant time) {
    return new GuestFile(inode, rawName, kind, size, time, access);
  }

  public String name() {
    return readable(rawName);
  }

  public boolean isFolder() {
    return kind == Kind.FOLDER;
  }

  boolean hasContent() {
    return kind == Kind.FILE || kind == Kind.FOLDER || kind == Kind.LINK;
  }

  boolean isDots() {
    return rawName.equals(".") || rawName.equals("..");
  }

  /// Decodes text with one character for each byte as UTF-8. Guest names may have any encoding.
  static String readable(String bytes) {
    return new String(bytes.getBytes(StandardCharsets.ISO_8859_1), StandardCharsets.UTF_8);
  }

  /// The reverse of [#readable].
  static String raw(String text) {
    return new String(text.getBytes(StandardCharsets.UTF_8), StandardCharsets.ISO_8859_1);
  }
}
