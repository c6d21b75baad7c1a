// SPDX-License-Identifier: Apache-2.0
package io.varve.cli.command;

import io.varve.ops.ByteSize;
import picocli.CommandLine.ITypeConverter;
import picocli.CommandLine.TypeConversionException;

/// The size of a disk: as other sizes, but a small number without a unit is a slip. Somebody who
/// writes 40 means 40 GiB, and scripts write bytes.
final class DiskSizeConverter implements ITypeConverter<Long> {
  private static final long LEAST = 1 << 20;

  @Override
  public Long convert(String value) {
    return read(value);
  }

  static long read(String value) {
    long bytes;
    try {
      bytes = ByteSize.parse(value);
    } catch (IllegalArgumentException e) {
      throw new TypeConversionException(e.getMessage());
    }
    if (bytes > 0 && bytes < LEAST && value.strip().chars().allMatch(Character::isDigit)) {
      throw new TypeConversionException(
          "'%s' without a unit is %d bytes: write %sG for %s GiB, or %sB if you mean bytes"
              .formatted(value, bytes, bytes, bytes, bytes));
    }
    return bytes;
  }
}
