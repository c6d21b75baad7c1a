// SPDX-License-Identifier: Apache-2.0
package io.varve.image.qcow2.bitmap.internal;

import io.varve.image.qcow2.format.BitmapDirectoryEntry;
import io.varve.image.qcow2.format.Bytes;
import org.jspecify.annotations.Nullable;

/// One bitmap of an open image. Guarded by [BitmapStore].
final class KeptBitmap {
  final Bytes name;
  final int granularityBits;

  /// Records changes of the disk.
  boolean enabled;

  /// Null if the bitmap is inconsistent: what it missed is unknown.
  @Nullable BitmapData data;

  /// The stored entry; null for one that was never stored.
  @Nullable BitmapDirectoryEntry entry;

  /// The offset of the entry in the on-disk directory.
  int entryAt;

  /// The stored entry has the *in use* flag.
  boolean marked;

  KeptBitmap(Bytes name, int granularityBits, boolean enabled, @Nullable BitmapData data) {
    this.name = name;
    this.granularityBits = granularityBits;
    this.enabled = enabled;
    this.data = data;
  }

  boolean inconsistent() {
    return data == null;
  }

  boolean recording() {
    return enabled && data != null;
  }

  /// True if the stored bitmap is outdated.
  boolean unsaved() {
    BitmapDirectoryEntry old = entry;
    BitmapData now = data;
    if (old == null) {
      return true;
    }
    return now == null ? !marked : marked || old.auto() != enabled || needsTable();
  }

  /// True if the stored table must be rewritten.
  boolean needsTable() {
    BitmapDirectoryEntry old = entry;
    BitmapData now = data;
    return now != null && (old == null || now.anyChanged() || now.pieces() != old.tableEntries());
  }

  int flags() {
    int auto = enabled ? BitmapDirectoryEntry.AUTO : 0;
    return inconsistent() ? auto | BitmapDirectoryEntry.IN_USE : auto;
  }
}
