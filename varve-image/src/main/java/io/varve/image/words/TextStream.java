// SPDX-License-Identifier: Apache-2.0
package io.varve.image.words;

import java.io.OutputStream;
import java.io.PrintStream;
import java.nio.charset.StandardCharsets;
import java.util.regex.Pattern;
import org.jspecify.annotations.Nullable;

/// A UTF-8 stream that escapes control characters with [TerminalText], so callers need not know
/// which part of a message is untrusted.
///
/// | method | passes unescaped |
/// |---|---|
/// | `println` | tabs; one call prints exactly one line |
/// | `print`, `printf`, `append` | tabs and newlines |
/// | `write` | everything; for disk data and streams |
public final class TextStream extends PrintStream {
  /// Represents ESC in [#style]. No decoding of bytes yields an unpaired surrogate.
  private static final String MARK = "\ud800";

  private static final Pattern STYLE = Pattern.compile(MARK + "(\\[\\d{1,2}m)");

  public TextStream(OutputStream to, boolean autoFlush) {
    super(to, autoFlush, StandardCharsets.UTF_8);
  }

  /// Returns text that this stream prints as an SGR sequence, such as 1 for bold or 0 for reset.
  public static String style(int code) {
    return MARK + "[" + code + "m";
  }

  @Override
  public void print(@Nullable String text) {
    String safe = TerminalText.escape(String.valueOf(text), "\t\n");
    super.print(safe.contains(MARK) ? STYLE.matcher(safe).replaceAll("\033$1") : safe);
  }

  @Override
  public void print(@Nullable Object value) {
    print(String.valueOf(value));
  }

  @Override
  public void print(char[] text) {
    print(new String(text));
  }

  @Override
  public void print(char character) {
    print(String.valueOf(character));
  }

  @Override
  public void println(@Nullable String line) {
    print(TerminalText.escape(String.valueOf(line), "\t") + "\n");
  }

  @Override
  public void println(@Nullable Object value) {
    println(String.valueOf(value));
  }

  @Override
  public void println(char[] line) {
    println(new String(line));
  }
}
