// SPDX-License-Identifier: Apache-2.0
package io.varve.cli.command;

import java.nio.charset.StandardCharsets;
import java.util.Locale;

/// An entry of a folder in a guest's file system.
///
/// @param rawName has a character for each byte
record GuestFile(long inode, String rawName, Kind kind, long size) {
  enum Kind {
    FILE(""),
    FOLDER("/"),
    LINK("@"),
    FIFO("|"),
    SOCKET("="),
    DEVICE("#");

    /// Follows the name in a listing.
    final String mark;

    Kind(String mark) {
      this.mark = mark;
    }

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

    String word() {
      return name().toLowerCase(Locale.ROOT);
    }
  }

  String name() {
    return readable(rawName);
  }

  boolean isFolder() {
    return kind == Kind.FOLDER;
  }

  boolean hasContent() {
    return kind == Kind.FILE || kind == Kind.FOLDER || kind == Kind.LINK;
  }

  boolean isDots() {
    return rawName.equals(".") || rawName.equals("..");
  }

  /// Decodes text that has a character for each byte. The names of a guest may have any encoding.
  static String readable(String bytes) {
    return new String(bytes.getBytes(StandardCharsets.ISO_8859_1), StandardCharsets.UTF_8);
  }

  /// The reverse of [#readable].
  static String raw(String text) {
    return new String(text.getBytes(StandardCharsets.UTF_8), StandardCharsets.ISO_8859_1);
  }
}
