// SPDX-License-Identifier: Apache-2.0
package io.varve.cli.command;

import io.varve.ops.ByteSize;
import picocli.CommandLine.ITypeConverter;
import picocli.CommandLine.TypeConversionException;

/// Sizes and offsets on the command line: `10G`, `1.5T`, `4096`, `0x1000`.
final class SizeConverter implements ITypeConverter<Long> {
  @Override
  public Long convert(String value) {
    try {
      return ByteSize.parse(value);
    } catch (IllegalArgumentException e) {
      throw new TypeConversionException(e.getMessage());
    }
  }
}
