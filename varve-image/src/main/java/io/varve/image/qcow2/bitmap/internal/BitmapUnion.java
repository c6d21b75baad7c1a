// SPDX-License-Identifier: Apache-2.0
package io.varve.image.qcow2.bitmap.internal;

import io.varve.image.qcow2.format.Bytes;
import java.io.IOException;
import java.util.ArrayList;
import java.util.List;
import org.jspecify.annotations.Nullable;

/// Updates, in memory, the bitmaps of one layer that replaces adjacent layers of a backing chain.
///
/// The rules are libvirt's. A bitmap counts only if the top layer has it. The changed blocks are
/// the union of the bitmaps with that name, from the top down. The union is unreliable if one of
/// them is inconsistent, if one has stopped recording while the top one records, or if a layer in
/// between lacks it.
///
/// An unreliable union marks the whole disk as changed. It cannot be dropped: an overlay may
/// continue the bitmap, which would then appear to start in that overlay.
///
/// The target's bitmaps only gain bits, stop recording or become inconsistent. Each of these
/// changes is safe by itself, so they need not be stored atomically.
final class BitmapUnion {
  private final BitmapStore target;
  private final List<BitmapStore> topFirst;

  BitmapUnion(BitmapStore target, List<BitmapStore> topFirst) {
    this.target = target;
    this.topFirst = topFirst;
  }

  /// Updates the target's bitmaps, and returns those that it must add.
  List<KeptBitmap> update() throws IOException {
    List<KeptBitmap> added = new ArrayList<>();
    for (KeptBitmap top : topFirst.getFirst().bitmaps()) {
      KeptBitmap own = named(target, top.name);
      if (own == null) {
        if (top.inconsistent() && !topFirst.contains(target)) {
          continue; // A new overlay without the bitmap keeps it invalid.
        }
        BitmapData empty = target.emptyData(top.granularityBits);
        own = new KeptBitmap(top.name, top.granularityBits, top.enabled, empty);
        added.add(own);
      }
      BitmapData union = own.data;
      if (union != null) {
        unite(top, union);
        own.enabled &= top.enabled;
      }
    }
    return added;
  }

  /// Returns the target's bitmaps that the top layer lacks. They miss its changes.
  List<KeptBitmap> stale() {
    return target.bitmaps().stream()
        .filter(own -> named(topFirst.getFirst(), own.name) == null)
        .toList();
  }

  private void unite(KeptBitmap top, BitmapData union) throws IOException {
    boolean ended = false;
    for (BitmapStore store : topFirst) {
      KeptBitmap part = named(store, top.name);
      if (part == null) {
        ended = true;
      } else if (ended || part.inconsistent() || (top.enabled && !part.enabled)) {
        union.set(0, union.diskSize());
        return;
      } else if (store != target) {
        store.addTo(union, part);
      }
    }
  }

  private static @Nullable KeptBitmap named(BitmapStore store, Bytes name) {
    return store.bitmaps().stream().filter(each -> each.name.equals(name)).findAny().orElse(null);
  }
}
