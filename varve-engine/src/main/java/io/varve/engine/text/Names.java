// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.text;

import io.varve.engine.InvalidRequestException;
import io.varve.engine.ProblemCode;
import io.varve.image.qcow2.format.VarveIdentity;
import java.nio.charset.StandardCharsets;
import java.text.Normalizer;
import java.util.regex.Pattern;

/// The rule for names of pools, disks and snapshots: 1 to 63 letters and digits of any language,
/// `.`, `_` and `-`, beginning with a letter or a digit, without `..`, and no more than 127 bytes
/// of UTF-8. Such names are safe as file names, in addresses, in snapshot ranges and in scripts,
/// and fit in an image header.
public final class Names {
  /// Characters between which a zero-width joiner or non-joiner is allowed. Persian and Indic
  /// scripts need those; in the excluded scripts they would only make different names look
  /// identical.
  private static final String JOINED = "[\\p{L}\\p{M}&&[^\\p{IsLatin}\\p{IsGreek}\\p{IsCyrillic}]]";

  private static final Pattern RULE =
      Pattern.compile(
          "(?!.*\\.\\.)[\\p{L}\\p{N}](?:[\\p{L}\\p{M}\\p{N}._-]|(?<="
              + JOINED
              + ")[\\x{200c}\\x{200d}](?="
              + JOINED
              + ")){0,62}");

  /// Separates the two ends of a snapshot range.
  public static final String RANGE = "..";

  /// The first combining character in Unicode.
  private static final char FIRST_MARK = 0x300;

  private static final int LONGEST_ECHO = 80;
  private static final int LONGEST_TEXT = 255;

  private static final String LABEL = "[A-Za-z0-9]([A-Za-z0-9-]*[A-Za-z0-9])?";

  private Names() {}

  /// The host name that the guest of a clone gets.
  public static String hostName(String clone) {
    return clone.replace('_', '-');
  }

  /// @param dots whether it may have several labels
  /// @throws InvalidRequestException unless [#hostName] is valid
  public static void checkHostName(String clone, boolean dots) {
    if (!hostName(check("VM", clone)).matches(dots ? LABEL + "(\\." + LABEL + ")*" : LABEL)) {
      throw new InvalidRequestException(
          ProblemCode.INVALID_REQUEST,
          "'" + clone + "' cannot be the host name of a clone",
          "Use only ASCII letters, digits and '-'.");
    }
  }

  public static boolean isValid(String name) {
    return RULE.matcher(name).matches()
        && name.getBytes(StandardCharsets.UTF_8).length <= VarveIdentity.MAX_NAME;
  }

  /// Appends a suffix to a valid name, which is shortened if necessary.
  public static String withSuffix(String name, String suffix) {
    String stem = name;
    while (!isValid(stem + suffix) && stem.length() > 1) {
      stem = stem.substring(0, stem.length() - 1);
    }
    return stem + suffix;
  }

  /// Normalizes text to NFC, the form that keyboards produce. macOS decomposes accents in file
  /// names, which would otherwise give two different names that look identical.
  public static String composed(String text) {
    return text.chars().allMatch(each -> each < FIRST_MARK)
        ? text
        : Normalizer.normalize(text, Normalizer.Form.NFC);
  }

  /// Validates a name and returns it.
  ///
  /// @param what the thing named, for the message: `pool`, `disk`, `snapshot`, `host`
  /// @throws InvalidRequestException if it breaks the rule
  public static String check(String what, String name) {
    if (!isValid(name)) {
      throw new InvalidRequestException(
          ProblemCode.INVALID_NAME,
          what + " name '" + shown(name) + "' is not allowed",
          "Use 1 to 63 letters, digits, '.', '_' or '-', beginning with a letter or a digit, and no"
              + " '..'. Non-Latin letters take more bytes; 40 of them fit.");
    }
    return name;
  }

  /// Validates a single line of free text, which may be empty.
  ///
  /// @throws InvalidRequestException if it is too long, or has control characters
  public static void checkText(String what, String text) {
    if (text.length() > LONGEST_TEXT || text.chars().anyMatch(Character::isISOControl)) {
      throw new InvalidRequestException(
          ProblemCode.INVALID_REQUEST,
          "the " + what + " '" + shown(text) + "' is not allowed",
          "Use one line of up to " + LONGEST_TEXT + " characters.");
    }
  }

  /// Sanitizes user input for a message: truncates it and replaces control characters.
  public static String shown(String text) {
    String cut = text.length() > LONGEST_ECHO ? text.substring(0, LONGEST_ECHO) + "..." : text;
    return cut.replaceAll("\\p{Cntrl}", "?");
  }
}
