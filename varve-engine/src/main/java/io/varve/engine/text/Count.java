// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.text;

/// Formats a count with its noun: `1 disk`, `2 disks`.
public final class Count {
  private Count() {}

  /// @param thing a singular noun whose plural adds an s
  public static String of(long number, String thing) {
    return number + " " + thing + (number == 1 ? "" : "s");
  }
}
