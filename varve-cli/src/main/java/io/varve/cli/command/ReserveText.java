// SPDX-License-Identifier: Apache-2.0
package io.varve.cli.command;

import io.varve.engine.model.StoreReserve;
import io.varve.ops.ByteSize;

/// Room that copies leave to VMs, as people write it: `10G`, `5%` or `usual`.
final class ReserveText {
  private ReserveText() {}

  /// @throws IllegalArgumentException if it is none of these
  static StoreReserve parse(String text) {
    String plain = text.strip();
    if (plain.equalsIgnoreCase("usual")) {
      return StoreReserve.USUAL;
    }
    return plain.endsWith("%")
        ? new StoreReserve(
            Integer.parseInt(plain.substring(0, plain.length() - 1).strip()), Long.MAX_VALUE)
        : new StoreReserve(100, ByteSize.parse(plain));
  }

  /// For a table.
  static String of(StoreReserve reserve, Session session) {
    if (reserve.mostBytes() == Long.MAX_VALUE) {
      return reserve.percent() + "% of the file system";
    }
    return reserve.percent() == 100
        ? session.size(reserve.mostBytes())
        : "%d%% of the file system, at most %s"
            .formatted(reserve.percent(), session.size(reserve.mostBytes()));
  }
}
