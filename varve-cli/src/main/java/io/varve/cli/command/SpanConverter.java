// SPDX-License-Identifier: Apache-2.0
package io.varve.cli.command;

import io.varve.engine.text.TimeSpan;
import io.varve.ops.json.AmbiguousUnits;
import java.time.Duration;
import picocli.CommandLine.ITypeConverter;
import picocli.CommandLine.TypeConversionException;

/// Checks a duration such as `90min`, `7d` or `none`. The request gets the text as it was typed, so
/// that the dispatcher can warn of an ambiguous unit.
final class SpanConverter implements ITypeConverter<String> {
  @Override
  public String convert(String value) {
    parse(value);
    return value;
  }

  private static Duration parse(String value) {
    try {
      return TimeSpan.parse(value);
    } catch (IllegalArgumentException e) {
      throw new TypeConversionException(e.getMessage());
    }
  }

  /// For a request field in seconds: a plain number, or a duration.
  static final class Seconds implements ITypeConverter<Integer> {
    @Override
    public Integer convert(String value) {
      if (value.matches("[+-]?\\d{1,9}")) {
        return Integer.valueOf(value);
      }
      AmbiguousUnits.ofDuration(value)
          .ifPresent(warning -> {
            throw new TypeConversionException(warning);
          });
      return Math.clamp(parse(value).toSeconds(), 0, Integer.MAX_VALUE);
    }
  }
}
