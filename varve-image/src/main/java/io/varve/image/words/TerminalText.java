// SPDX-License-Identifier: Apache-2.0
package io.varve.image.words;

import java.util.HexFormat;

/// Makes text from images, directories, guests, peers and VMs safe to print.
///
/// C0 and C1 controls, DEL, line separators and bidirectional controls become escape sequences. The
/// sequences are those of JSON, so escaping a JSON document does not change its value. A backslash
/// stays as it is, so escaping twice changes nothing.
public final class TerminalText {
  private TerminalText() {}

  /// Returns true for a character that a terminal acts on, or that reorders the text around it.
  public static boolean isControl(int character) {
    return Character.isISOControl(character)
        || character == 0x061c
        || character == 0x200e
        || character == 0x200f
        || (character >= 0x2028 && character <= 0x202e)
        || (character >= 0x2066 && character <= 0x2069);
  }

  /// Escapes all control characters, including tabs and newlines.
  public static String escape(String text) {
    return escape(text, "");
  }

  /// Escapes all control characters except those in `kept`.
  static String escape(String text, String kept) {
    StringBuilder escaped = null;
    for (int i = 0; i < text.length(); i++) {
      char character = text.charAt(i);
      if (isControl(character) && kept.indexOf(character) < 0) {
        if (escaped == null) {
          escaped = new StringBuilder().append(text, 0, i);
        }
        escaped.append(sequence(character));
      } else if (escaped != null) {
        escaped.append(character);
      }
    }
    return escaped == null ? text : escaped.toString();
  }

  private static String sequence(char control) {
    return switch (control) {
      case '\t' -> "\\t";
      case '\n' -> "\\n";
      case '\r' -> "\\r";
      default -> "\\u" + HexFormat.of().toHexDigits(control);
    };
  }
}
