// SPDX-License-Identifier: Apache-2.0
package io.varve.nbd;

import io.varve.nbd.protocol.ExportFlag;

/// What the server can do for a disk, in the bits of the protocol.
final class ExportFlags {
  private static final int CHANGES =
      ExportFlag.FUA | ExportFlag.TRIM | ExportFlag.WRITE_ZEROES | ExportFlag.FAST_ZERO;

  private ExportFlags() {}

  /// @param structured reads are answered in chunks
  /// @param payload block status may name the contexts that it wants
  static int of(Export export, boolean structured, boolean payload) {
    int flags = ExportFlag.HAS_FLAGS | ExportFlag.FLUSH | ExportFlag.CACHE;
    flags |= export.readOnly() ? ExportFlag.READ_ONLY : CHANGES;
    if (structured) {
      flags |= ExportFlag.DONT_FRAGMENT;
    }
    if (export.multiConnection()) {
      flags |= ExportFlag.MULTI_CONNECTION;
    }
    if (export.resizable() && !export.readOnly()) {
      flags |= ExportFlag.RESIZE;
    }
    return payload ? flags | ExportFlag.STATUS_PAYLOAD : flags;
  }
}
