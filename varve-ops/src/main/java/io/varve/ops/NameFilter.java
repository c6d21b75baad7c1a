// SPDX-License-Identifier: Apache-2.0
package io.varve.ops;

import java.util.Arrays;
import java.util.regex.Pattern;
import org.jspecify.annotations.Nullable;

/// Selects the entries of a list by a name or a [Glob].
public final class NameFilter {
  private final @Nullable Pattern pattern;

  /// @param text null to select all
  public NameFilter(@Nullable String text) {
    this.pattern = text == null ? null : Glob.of(text);
  }

  /// True if one of the names matches.
  public boolean matches(String... names) {
    Pattern wanted = pattern;
    return wanted == null || Arrays.stream(names).anyMatch(wanted.asMatchPredicate());
  }

  /// True if the disk's pool, name or address matches.
  public boolean matchesDisk(String address) {
    int slash = address.indexOf('/');
    return matches(address, address.substring(0, Math.max(0, slash)), address.substring(slash + 1));
  }
}
