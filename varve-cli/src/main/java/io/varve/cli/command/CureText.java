// SPDX-License-Identifier: Apache-2.0
package io.varve.cli.command;

import java.util.regex.Matcher;
import java.util.regex.Pattern;

/// Removes the full stop from a fix that ends with a command, so that it is not copied with it.
final class CureText {
  private static final Pattern COMMAND_AT_THE_END =
      Pattern.compile("(.*: (?:varve|qemu-img|virsh) .*[^.])\\.", Pattern.DOTALL);

  private CureText() {}

  static String of(String cure) {
    Matcher command = COMMAND_AT_THE_END.matcher(cure);
    return command.matches() ? command.group(1) : cure;
  }
}
