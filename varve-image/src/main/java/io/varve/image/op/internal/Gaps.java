// SPDX-License-Identifier: Apache-2.0
package io.varve.image.op.internal;

import io.varve.image.ExtentKind;
import io.varve.image.GuestOffset;
import io.varve.image.LayerExtent;
import io.varve.image.WritableLayer;
import io.varve.image.qcow2.Qcow2Intake;
import io.varve.image.qcow2.Qcow2Layer;
import java.io.IOException;

/// Modifies only the unallocated ranges of a layer. The check and the change are atomic, so a
/// concurrent guest write is never overwritten.
final class Gaps {
  private Gaps() {}

  /// The action for one unallocated range.
  @FunctionalInterface
  interface Change {
    void on(long at, long length) throws IOException;
  }

  /// Returns how many bytes were changed.
  static long change(WritableLayer layer, long at, long length, Change change) throws IOException {
    if (layer instanceof Qcow2Layer qcow2) {
      return new Qcow2Intake(qcow2).alone(() -> changeAlone(qcow2, at, at + length, change));
    }
    // Only qcow2 overlays are filled while a guest writes, so other formats need no check.
    change.on(at, length);
    return length;
  }

  private static long changeAlone(Qcow2Layer layer, long start, long end, Change change)
      throws IOException {
    long changed = 0;
    for (long at = start; at < end; ) {
      long gap = end(layer, at, end) - at;
      if (gap > 0) {
        change.on(at, gap);
        changed += gap;
        at += gap;
      } else {
        at = layer.lookup(GuestOffset.of(at), end - at).end();
      }
    }
    return changed;
  }

  /// Returns the end of the unallocated range at `from`, or `from` if that is allocated.
  static long end(Qcow2Layer layer, long from, long most) throws IOException {
    long at = from;
    while (at < most) {
      LayerExtent own = layer.lookup(GuestOffset.of(at), most - at);
      if (own.kind() != ExtentKind.NONE) {
        break;
      }
      at = own.end();
    }
    return at;
  }
}
