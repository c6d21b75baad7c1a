// SPDX-License-Identifier: Apache-2.0
package io.varve.cli.command;

import io.varve.cli.Terminal;
import io.varve.cli.UsageException;
import java.io.IOException;
import java.io.InputStream;
import java.nio.charset.StandardCharsets;
import java.util.Locale;

/// Asks before a destructive change. Without a terminal and without `--yes`, the command is refused
/// before it changes anything.
final class Confirmation {
  private static final int LONGEST_ANSWER = 64;

  private Confirmation() {}

  /// Returns true if the user, or `--yes`, agrees; false if the user declines.
  ///
  /// @param what the change in one sentence, without a question mark, such as "Deletes shop@clean."
  /// @throws UsageException if there is no terminal
  static boolean given(Terminal terminal, boolean yes, String what) throws IOException {
    if (yes) {
      return true;
    }
    if (!terminal.tty().in() || !terminal.tty().err()) {
      throw new UsageException(
          "confirmation is required, but there is no terminal. " + what, "add --yes to confirm");
    }
    return ask(terminal, what, "Continue?");
  }

  /// The default answer is no.
  static boolean ask(Terminal terminal, String what, String question) throws IOException {
    terminal.flush();
    terminal.err().println(what);
    terminal.err().print(question + " [y/N] ");
    terminal.err().flush();
    String answer = line(terminal.in()).strip().toLowerCase(Locale.ROOT);
    return answer.equals("y") || answer.equals("yes");
  }

  /// Reads byte by byte, so that input after the line is not consumed.
  private static String line(InputStream in) throws IOException {
    byte[] bytes = new byte[LONGEST_ANSWER];
    int length = 0;
    for (int b = in.read(); b >= 0 && b != '\n'; b = in.read()) {
      if (length < bytes.length) {
        bytes[length++] = (byte) b;
      }
    }
    return new String(bytes, 0, length, StandardCharsets.UTF_8);
  }
}
