// SPDX-License-Identifier: Apache-2.0
package io.varve.ops;

import java.math.BigDecimal;
import java.math.RoundingMode;
import java.text.Normalizer;
import java.util.Locale;
import java.util.regex.Matcher;
import java.util.regex.Pattern;

/// Sizes and offsets as people write and read them: powers of 1024, `10G`, `1.5T`, `512`, `0x1000`.
///
/// `40GB` is `40G`, as in the tools around: a disk is never smaller than its reader expects.
public final class ByteSize {
  private static final String UNITS = "KMGTPE";
  private static final Pattern WRITTEN =
      Pattern.compile(
          "(\\d+(?:\\.\\d+)?|\\.\\d+)\\s*(?:([KMGTPEkmgtpe])(?:[Ii]?[Bb]|[Ii])?|[Bb])?");
  private static final Pattern COMMA = Pattern.compile("(\\d+),(\\d{1,2})(\\s*[KMGTPEkmgtpe].*)");
  private static final Pattern HEX = Pattern.compile("0[xX]([0-9a-fA-F]{1,16})");

  private ByteSize() {}

  /// The number of bytes that `text` names; a fraction of a byte is dropped.
  ///
  /// @throws IllegalArgumentException with a message for the user if it names none
  public static long parse(String text) {
    // Three digits behind a comma could be thousands.
    String trimmed = COMMA.matcher(latinDigits(plain(text))).replaceFirst("$1.$2$3");
    Matcher hex = HEX.matcher(trimmed);
    if (hex.matches()) {
      return inRange(new BigDecimal(new java.math.BigInteger(hex.group(1), 16)), text);
    }
    Matcher written = WRITTEN.matcher(trimmed);
    if (!written.matches()) {
      throw new IllegalArgumentException(
          "'%s' is not a size: write bytes (4096, 0x1000) or a number with K, M, G, T, P or E (10G, 1.5T)"
              .formatted(text));
    }
    BigDecimal number = new BigDecimal(written.group(1));
    if (written.group(2) != null) {
      int power = UNITS.indexOf(written.group(2).toUpperCase(Locale.ROOT)) + 1;
      number = number.multiply(BigDecimal.valueOf(2).pow(10 * power));
    }
    return inRange(number, text);
  }

  /// Web pages put blanks of their own between number and unit, and some keyboards wide letters.
  private static String plain(String text) {
    return Normalizer.normalize(text, Normalizer.Form.NFKC).strip();
  }

  /// Some keyboards have digits of their own.
  private static String latinDigits(String text) {
    StringBuilder plain = new StringBuilder();
    text.codePoints()
        .forEach(
            c -> plain.appendCodePoint(Character.isDigit(c) ? '0' + Character.digit(c, 10) : c));
    return plain.toString();
  }

  private static long inRange(BigDecimal bytes, String text) {
    if (bytes.compareTo(BigDecimal.valueOf(Long.MAX_VALUE)) > 0) {
      throw new IllegalArgumentException("'%s' is beyond 8 EiB".formatted(text));
    }
    return bytes.setScale(0, RoundingMode.FLOOR).longValueExact();
  }

  /// Three digits and a unit: `0 B`, `512 B`, `1.50 KiB`, `34.2 MiB`, `256 GiB`.
  public static String human(long bytes) {
    if (bytes < 0) {
      return "-" + human(bytes == Long.MIN_VALUE ? Long.MAX_VALUE : -bytes);
    }
    if (bytes < 1024) {
      return bytes + " B";
    }
    int power = (63 - Long.numberOfLeadingZeros(bytes)) / 10;
    double value = bytes / Math.pow(1024, power);
    if (value >= 1023.5 && power < UNITS.length()) {
      value /= 1024;
      power++;
    }
    return threeDigits(value) + " " + UNITS.charAt(power - 1) + "iB";
  }

  /// As [#human], or the plain number where the user asked for exact figures.
  public static String show(long bytes, boolean exact) {
    return exact ? Long.toString(bytes) : human(bytes);
  }

  /// Lists show thousands of them, so that no formatter is asked.
  public static String threeDigits(double value) {
    int scale = value >= 99.95 ? 1 : value >= 9.995 ? 10 : 100;
    long hundredths = Math.round(value * scale) * (100 / scale);
    String whole = Long.toString(hundredths / 100);
    long rest = hundredths % 100;
    if (rest == 0) {
      return whole;
    }
    return whole + (rest < 10 ? ".0" : ".") + (rest % 10 == 0 ? rest / 10 : rest);
  }
}
