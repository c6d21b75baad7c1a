// SPDX-License-Identifier: Apache-2.0
package io.varve.engine;

import io.varve.image.qcow2.format.VarveIdentity;
import java.nio.charset.StandardCharsets;
import java.text.Normalizer;
import java.util.regex.Pattern;

/// The rule for names of pools, disks and snapshots: 1 to 63 letters and digits of any language,
/// `.`, `_` and `-`, beginning with a letter or a digit, without `..`, and no more than 127 bytes
/// of UTF-8. It keeps names out of trouble as file names, in addresses, in ranges of snapshots and
/// in scripts, and lets them fit into the header of an image.
public final class Names {
  /// Persian and the scripts of India join and part letters by signs without a width. Elsewhere
  /// they would make two names that look alike.
  private static final String JOINED = "[\\p{L}\\p{M}&&[^\\p{IsLatin}\\p{IsGreek}\\p{IsCyrillic}]]";

  private static final Pattern RULE =
      Pattern.compile(
          "(?!.*\\.\\.)[\\p{L}\\p{N}](?:[\\p{L}\\p{M}\\p{N}._-]|(?<="
              + JOINED
              + ")[\\x{200c}\\x{200d}](?="
              + JOINED
              + ")){0,62}");

  /// Between the ends of a range of snapshots.
  public static final String RANGE = "..";

  /// The first character that joins the letter before it.
  private static final char FIRST_MARK = 0x300;

  private static final int LONGEST_ECHO = 80;
  private static final int LONGEST_TEXT = 255;

  private Names() {}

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

  /// The text with each letter and its accents in one character, as keyboards write them. macOS
  /// parts them in the names of files, and one name must not become two that look alike.
  public static String composed(String text) {
    return text.chars().allMatch(each -> each < FIRST_MARK)
        ? text
        : Normalizer.normalize(text, Normalizer.Form.NFC);
  }

  /// The name itself.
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

  /// A line of text for people, which may be empty.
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

  /// Text from a user, fit to be echoed: cut, control characters replaced.
  static String shown(String text) {
    String cut = text.length() > LONGEST_ECHO ? text.substring(0, LONGEST_ECHO) + "..." : text;
    return cut.replaceAll("\\p{Cntrl}", "?");
  }
}
