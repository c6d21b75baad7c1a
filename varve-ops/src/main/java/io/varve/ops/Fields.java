// SPDX-License-Identifier: Apache-2.0
package io.varve.ops;

import io.varve.api.ApiException;
import io.varve.engine.text.TimeSpan;
import java.time.Duration;
import java.util.function.Function;
import org.jspecify.annotations.Nullable;

/// Parses the sizes and durations of requests. A field that was not given stays null.
public final class Fields {
  private Fields() {}

  /// Parses a duration such as `90m`, `7d` or `none`.
  public static @Nullable Duration duration(String field, @Nullable String text) {
    return parse(field, text, TimeSpan::parse);
  }

  /// Parses a size such as `50M`.
  public static @Nullable Long size(String field, @Nullable String text) {
    return parse(field, text, ByteSize::parse);
  }

  private static <T> @Nullable T parse(
      String field, @Nullable String text, Function<String, T> parser) {
    try {
      return text == null ? null : parser.apply(text);
    } catch (IllegalArgumentException e) {
      throw ApiException.usage("`%s`: %s".formatted(field, e.getMessage()), null);
    }
  }
}
