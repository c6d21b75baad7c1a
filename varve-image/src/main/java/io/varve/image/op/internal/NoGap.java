// SPDX-License-Identifier: Apache-2.0
package io.varve.image.op.internal;

import io.varve.image.Below;
import io.varve.image.GuestOffset;
import io.varve.image.UnsupportedImageException;
import java.io.IOException;
import java.nio.ByteBuffer;

/// A placeholder for the backing chain when [ClusterMerge] fills whole subclusters, which needs no
/// backing data.
///
/// A cluster that an internal snapshot shares moves when it is filled, and the gaps between its
/// subclusters are copied from the backing chain. Zeros there would hide data, so that is refused.
///
/// @param size the virtual size; reads beyond it return zeros
record NoGap(String layer, long size) implements Below {
  @Override
  public boolean isNothing() {
    return false;
  }

  @Override
  public boolean readsAsZero(GuestOffset at, long length) {
    return at.bytes() >= size;
  }

  @Override
  public void read(GuestOffset at, ByteBuffer dst) throws IOException {
    if (at.bytes() < size) {
      throw new UnsupportedImageException(
          layer + ": has subclusters and an internal snapshot; delete that, or merge by UnitMerge");
    }
    NOTHING.read(at, dst);
  }
}
