// SPDX-License-Identifier: Apache-2.0
package io.varve.cli.text;

import io.varve.image.words.TextStream;

/// Text styles. They take effect when the text is printed to a [TextStream].
public enum Style {
  BOLD(1),
  RED(31),
  GREEN(32),
  YELLOW(33);

  private static final String HERE = "● you are here";

  private final int code;

  Style(int code) {
    this.code = code;
  }

  public String on(String text) {
    return TextStream.style(code) + text + TextStream.style(0);
  }

  /// Highlights a problem line, and the current position in a snapshot tree.
  public static String marked(String line) {
    if (line.stripLeading().startsWith("! ")) {
      return RED.on(line);
    }
    return line.replace(HERE, GREEN.on(HERE));
  }
}
