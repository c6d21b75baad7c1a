// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.view;

import io.varve.engine.NotFoundException;
import io.varve.engine.ProblemCode;
import java.util.UUID;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import org.jspecify.annotations.Nullable;

/// `NAME`, or `NAME#ID`: the object of that name, provided that it has this id. Names are reused,
/// so a caller that has listed an object adds its id to act on no other.
public record NameWithId(String name, @Nullable UUID id) {
  /// In `URI#NAME`, the name of a libvirt domain may be a UUID.
  private static final Pattern WITH_ID =
      Pattern.compile(
          "(?s)(?![\\w+]+://[^#]*#[^#]*$)(.*[^@])#(\\p{XDigit}{8}(?:-\\p{XDigit}{4}){3}-\\p{XDigit}{12})");

  public static NameWithId parse(String text) {
    Matcher parts = WITH_ID.matcher(text);
    return parts.matches()
        ? new NameWithId(parts.group(1), UUID.fromString(parts.group(2)))
        : new NameWithId(text, null);
  }

  /// True if the object of this name is the one that is meant.
  public boolean accepts(@Nullable UUID actual) {
    return id == null || id.equals(actual);
  }

  /// The refusal for an object that has another id.
  ///
  /// @param what such as `snapshot 'main/web@monday'`
  public static NotFoundException replaced(ProblemCode code, String what) {
    return new NotFoundException(
        code,
        "the selected %s no longer exists under that name".formatted(what),
        "Another one may have the name now. Check it, and select it again.");
  }
}
