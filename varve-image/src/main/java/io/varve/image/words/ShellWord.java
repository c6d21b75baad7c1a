// SPDX-License-Identifier: Apache-2.0
package io.varve.image.words;

import java.nio.charset.StandardCharsets;
import java.util.HexFormat;

/// Quotes a name as one shell word, so that a command in a message can be typed as printed.
public final class ShellWord {
  private ShellWord() {}

  /// Quotes only if needed. Control characters are written in the `$'...'` form of bash and zsh.
  public static String of(Object name) {
    String text = name.toString();
    if (!text.isEmpty() && text.codePoints().allMatch(ShellWord::isPlain)) {
      return text;
    }
    if (text.codePoints().noneMatch(TerminalText::isControl)) {
      return "'" + text.replace("'", "'\\''") + "'";
    }
    StringBuilder word = new StringBuilder("$'");
    for (int character : text.codePoints().toArray()) {
      if (TerminalText.isControl(character) || character == '\'' || character == '\\') {
        byte[] bytes = Character.toString(character).getBytes(StandardCharsets.UTF_8);
        word.append(HexFormat.of().withPrefix("\\x").formatHex(bytes));
      } else {
        word.appendCodePoint(character);
      }
    }
    return word.append('\'').toString();
  }

  private static boolean isPlain(int character) {
    return Character.isLetterOrDigit(character) || "_./@%+=:,-".indexOf(character) >= 0;
  }
}
