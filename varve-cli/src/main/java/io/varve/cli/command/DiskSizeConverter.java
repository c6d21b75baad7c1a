// SPDX-License-Identifier: Apache-2.0
package io.varve.cli.command;

import io.varve.ops.disk.DiskSizes;
import picocli.CommandLine.ITypeConverter;
import picocli.CommandLine.TypeConversionException;

/// The size of a disk: as other sizes, but a small number without a unit is a slip. Somebody who
/// writes 40 means 40 GiB, and scripts write bytes.
final class DiskSizeConverter implements ITypeConverter<Long> {
  @Override
  public Long convert(String value) {
    try {
      return DiskSizes.parse(value);
    } catch (IllegalArgumentException e) {
      throw new TypeConversionException(e.getMessage());
    }
  }
}
