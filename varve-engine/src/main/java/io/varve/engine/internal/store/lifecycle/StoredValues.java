// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.store.lifecycle;

import java.time.DateTimeException;
import java.time.Instant;
import java.util.UUID;
import org.jspecify.annotations.Nullable;

/// Lenient readers for values that come from a pool or a peer.
public final class StoredValues {
  private StoredValues() {}

  /// Replaces control characters, which could drive the reader's terminal.
  public static String printable(String text) {
    return text.chars().anyMatch(Character::isISOControl)
        ? text.replaceAll("[\\p{Cc}]", "?")
        : text;
  }

  /// Returns null if the text is not an ISO 8601 instant.
  public static @Nullable Instant instant(@Nullable String text) {
    try {
      return text == null ? null : Instant.parse(text);
    } catch (DateTimeException _) {
      return null;
    }
  }

  /// Returns null if the text is not a UUID.
  public static @Nullable UUID uuid(@Nullable String text) {
    try {
      return text == null ? null : UUID.fromString(text);
    } catch (IllegalArgumentException _) {
      return null;
    }
  }

  public static @Nullable Instant time(@Nullable Long millis) {
    return millis == null ? null : Instant.ofEpochMilli(millis);
  }

  public static @Nullable Long millis(@Nullable Instant time) {
    return time == null ? null : time.toEpochMilli();
  }
}
