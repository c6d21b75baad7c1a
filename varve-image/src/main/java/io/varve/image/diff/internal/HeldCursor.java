// SPDX-License-Identifier: Apache-2.0
package io.varve.image.diff.internal;

import io.varve.image.ExtentKind;
import io.varve.image.GuestOffset;
import io.varve.image.Layer;
import io.varve.image.LayerExtent;
import java.io.IOException;

/// Iterates over the allocated extents in a layer's index. The range beyond the layer's end counts
/// as allocated zeros, because it masks the backing file.
final class HeldCursor {
  private final Layer layer;
  private final long limit;
  private long start;
  private long end;

  /// @param limit guest offset at which the walk ends
  HeldCursor(Layer layer, long limit) {
    this.layer = layer;
    this.limit = limit;
  }

  long start() {
    return start;
  }

  long end() {
    return end;
  }

  /// Advances to the first allocated extent that ends after `from`. Returns false if there is none.
  boolean seek(long from) throws IOException {
    long at = from;
    long own = Math.min(layer.size(), limit);
    while (at < own) {
      LayerExtent extent = layer.lookup(GuestOffset.of(at), own - at);
      if (extent.kind() != ExtentKind.NONE) {
        start = at;
        end = extent.end();
        return true;
      }
      at = extent.end();
    }
    start = at;
    end = limit;
    return at < limit;
  }
}
