// SPDX-License-Identifier: Apache-2.0
package io.varve.cli.command;

import io.varve.engine.model.TimeSpan;
import java.time.Duration;
import org.jspecify.annotations.Nullable;
import picocli.CommandLine.ITypeConverter;
import picocli.CommandLine.TypeConversionException;

/// Spans of time on the command line: `90m`, `24h`, `7d`, `none`.
final class SpanConverter implements ITypeConverter<Duration> {
  /// An option's value as a request field; null if it was not given.
  static @Nullable String text(@Nullable Duration span) {
    return span == null ? null : TimeSpan.text(span);
  }

  @Override
  public Duration convert(String value) {
    try {
      return TimeSpan.parse(value);
    } catch (IllegalArgumentException e) {
      throw new TypeConversionException(e.getMessage());
    }
  }
}
