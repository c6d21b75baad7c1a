// SPDX-License-Identifier: Apache-2.0
package io.varve.ops;

import java.util.Locale;

/// Converts between the engine's enums and those of the API, which have the same constants.
public final class Enums {
  private Enums() {}

  public static <E extends Enum<E>> E convert(Enum<?> value, Class<E> type) {
    return Enum.valueOf(type, value.name());
  }

  /// The constant as it appears in JSON and in messages: `NO_SPACE` is `no-space`.
  public static String word(Enum<?> value) {
    return value.name().toLowerCase(Locale.ROOT).replace('_', '-');
  }
}
