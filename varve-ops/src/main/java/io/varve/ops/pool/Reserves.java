// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.pool;

import io.varve.api.pool.Reserve;
import io.varve.engine.model.StoreReserve;
import io.varve.ops.ByteSize;

/// Parses and converts the free space that imports and merges leave untouched.
public final class Reserves {
  private Reserves() {}

  /// Parses `10G`, `5%` or `usual`.
  ///
  /// @throws IllegalArgumentException if it is none of these
  public static StoreReserve parse(String text) {
    String plain = text.strip();
    if (plain.equalsIgnoreCase("usual")) {
      return StoreReserve.USUAL;
    }
    return plain.endsWith("%")
        ? new StoreReserve(
            Integer.parseInt(plain.substring(0, plain.length() - 1).strip()), Long.MAX_VALUE)
        : new StoreReserve(100, ByteSize.parse(plain));
  }

  static Reserve result(StoreReserve reserve) {
    if (reserve.mostBytes() == Long.MAX_VALUE) {
      return new Reserve(reserve.percent(), null);
    }
    return new Reserve(reserve.percent() == 100 ? null : reserve.percent(), reserve.mostBytes());
  }
}
