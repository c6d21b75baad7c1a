// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.recovery;

import io.varve.api.Permission;
import io.varve.ops.auth.Authorization;
import io.varve.ops.auth.Caller;
import java.util.regex.Pattern;
import org.jspecify.annotations.Nullable;

/// Restricts the regular expressions that an operator may give to a boot test.
///
/// A search is limited by the number of characters that it reads. That does not stop an expression
/// that backtracks over empty matches, so here everything that is repeated or grouped must consume
/// a character.
final class ConsolePatterns {
  private static final String ESCAPE = "\\\\[\\p{Punct} dDsSwWtnre]";
  private static final String SET = "\\[\\^?+(?:[^\\[\\]\\\\]|" + ESCAPE + ")++\\]";
  private static final String CHARACTER = "(?:[^\\\\\\[(){|*+?^$]|" + ESCAPE + "|" + SET + ")";
  private static final String GROUP =
      "\\((?:\\?:)?" + CHARACTER + "++(?:\\|" + CHARACTER + "++)*+\\)";
  private static final String REPEAT = "(?:[*+?]|\\{\\d+(?:,\\d*)?\\})[?+]?";
  private static final Pattern SIMPLE =
      Pattern.compile(
          "(?:\\(\\?[ims]+\\))?(?:[|^$]|\\\\b|(?:%s|%s)(?:%s)?)*+"
              .formatted(CHARACTER, GROUP, REPEAT));

  private ConsolePatterns() {}

  static boolean isSimple(String pattern) {
    return SIMPLE.matcher(pattern).matches();
  }

  static void authorize(Caller caller, @Nullable String pattern) {
    if (pattern != null && !isSimple(pattern)) {
      Authorization.require(
          caller,
          Permission.ADMINISTER,
          "a `pattern` with more than characters, sets, anchors and groups of plain words");
    }
  }
}
