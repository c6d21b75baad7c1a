// SPDX-License-Identifier: Apache-2.0
package io.varve.image.qcow2.bitmap.internal;

import io.varve.image.BitmapException;
import io.varve.image.qcow2.alloc.ClusterRun;
import io.varve.image.qcow2.format.BitmapDirectoryEntry;
import io.varve.image.qcow2.format.BitmapsExtension;
import io.varve.image.qcow2.format.Geometry;
import io.varve.image.qcow2.io.ImageParts;
import io.varve.image.qcow2.metadata.EntryTable;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.util.ArrayList;
import java.util.IdentityHashMap;
import java.util.List;
import org.jspecify.annotations.Nullable;

/// Stores bitmaps copy-on-write: changed data goes to new clusters, and a new directory refers to
/// all bitmaps. Nothing on disk refers to them until the header points to that directory.
///
/// A directory can also be overwritten in place, if entries are only changed and appended. A crash
/// then leaves each table offset and each set of flags old or new.
final class BitmapWriter {
  private final ImageParts parts;
  private final Geometry geometry;
  private final List<ClusterRun> runs = new ArrayList<>();

  /// Entries of the new directory, in its order, and the new tables of those that have one.
  private final List<BitmapDirectoryEntry> entries = new ArrayList<>();

  private final IdentityHashMap<KeptBitmap, long[]> tables = new IdentityHashMap<>();

  private String step = "";

  private final @Nullable BitmapsExtension inPlace;
  private ByteBuffer directory = ByteBuffer.allocate(0);

  /// @param inPlace the directory to overwrite; null to write a new one
  BitmapWriter(ImageParts parts, @Nullable BitmapsExtension inPlace) {
    this.inPlace = inPlace;
    this.parts = parts;
    this.geometry = parts.geometry();
  }

  /// Writes the changes, and returns the new header extension; null if there are no bitmaps.
  @Nullable BitmapsExtension write(List<KeptBitmap> bitmaps) throws IOException {
    int length = 0;
    for (KeptBitmap bitmap : bitmaps) {
      step = "Failed to write bitmap '" + bitmap.name.asText() + "' to file";
      BitmapDirectoryEntry entry = entryOf(bitmap);
      entries.add(entry);
      length += entry.encodedLength();
    }
    step = "Failed to update bitmap extension";
    if (bitmaps.isEmpty()) {
      return null;
    }
    directory = ByteBuffer.allocate(length);
    entries.forEach(entry -> entry.encode(directory));
    if (inPlace != null) {
      if (geometry.clustersFor(length) != geometry.clustersFor(inPlace.directorySize())) {
        throw new BitmapException(
            parts.storage().name(),
            "the bitmap directory is full; remove unused bitmaps with qemu-img bitmap --remove");
      }
      return new BitmapsExtension(bitmaps.size(), length, inPlace.directoryOffset());
    }
    long offset = allocate(length);
    parts.storage().write(offset, directory.flip());
    return new BitmapsExtension(bitmaps.size(), length, offset);
  }

  boolean isInPlace() {
    return inPlace != null;
  }

  /// Overwrites a directory that stays in place, once the new tables and their refcounts are
  /// durable. The header may count appended entries afterwards.
  void overwriteDirectory() throws IOException {
    if (inPlace != null) {
      parts.storage().write(inPlace.directoryOffset(), directory.flip());
      parts.flushOrder().barrier();
    }
  }

  /// QEMU's error message for the current step.
  String step() {
    return step;
  }

  private BitmapDirectoryEntry entryOf(KeptBitmap bitmap) throws IOException {
    BitmapDirectoryEntry old = bitmap.entry;
    BitmapData data = bitmap.data;
    if (old != null && (data == null || !bitmap.needsTable())) {
      int others = old.flags() & ~(BitmapDirectoryEntry.AUTO | BitmapDirectoryEntry.IN_USE);
      return old.withFlags(others | bitmap.flags());
    }
    if (data == null) {
      throw new IllegalStateException("a bitmap without content that was never stored");
    }
    long[] table = tableOf(data);
    long offset = allocate((long) table.length * Long.BYTES);
    EntryTable.store(parts.storage(), offset, table);
    tables.put(bitmap, table);
    return new BitmapDirectoryEntry(
        offset, table.length, bitmap.flags(), bitmap.granularityBits, bitmap.name);
  }

  private long[] tableOf(BitmapData data) throws IOException {
    long[] table = new long[data.pieces()];
    for (int i = 0; i < table.length; i++) {
      if (!data.isChanged(i)) {
        table[i] = data.storedEntry(i);
        continue;
      }
      table[i] = data.shortEntry(i);
      // QEMU reads the all-ones table flag, but always writes such clusters out.
      if (table[i] < 0 || (table[i] != 0 && parts.rules().qemuLayout())) {
        table[i] = allocate(geometry.clusterSize());
        parts.storage().write(table[i], data.bytesOf(i));
      }
    }
    return table;
  }

  private long allocate(long bytes) throws IOException {
    long clusters = geometry.clustersFor(bytes);
    ClusterRun run = parts.allocator().allocate(clusters);
    runs.add(run);
    parts.metadata().add(run.first(), run.count());
    return geometry.hostOffset(run.first());
  }

  /// Adopts the new directory once the header refers to it, and frees what only the old one used.
  ///
  /// @param gone bitmaps that the old directory had and the new one has not
  void finish(List<KeptBitmap> bitmaps, List<KeptBitmap> gone, @Nullable BitmapsExtension old)
      throws IOException {
    if (old != null && inPlace == null) {
      drop(old.directoryOffset(), old.directorySize());
    }
    for (KeptBitmap bitmap : gone) {
      if (bitmap.entry != null) {
        dropTable(bitmap.entry, new long[0]);
      }
    }
    int at = 0;
    for (int i = 0; i < bitmaps.size(); i++) {
      KeptBitmap bitmap = bitmaps.get(i);
      BitmapDirectoryEntry entry = entries.get(i);
      long[] table = tables.get(bitmap);
      if (table != null) {
        takeOver(bitmap, table);
      }
      bitmap.entry = entry;
      bitmap.entryAt = at;
      bitmap.marked = entry.inUse();
      at += entry.encodedLength();
    }
  }

  private void takeOver(KeptBitmap bitmap, long[] table) throws IOException {
    BitmapDirectoryEntry old = bitmap.entry;
    if (old != null) {
      dropTable(old, table);
    }
    java.util.Objects.requireNonNull(bitmap.data).nowStored(table);
  }

  /// Frees a table and the clusters that only it refers to. Invalid entries in the table of an
  /// inconsistent bitmap are leaked.
  private void dropTable(BitmapDirectoryEntry entry, long[] next) throws IOException {
    ByteBuffer table = ByteBuffer.allocate(entry.tableEntries() * Long.BYTES);
    parts.storage().read(entry.tableOffset(), table);
    table.flip();
    for (int i = 0; table.hasRemaining(); i++) {
      long each = table.getLong();
      long offset = each & BitmapDirectoryEntry.TABLE_OFFSET_MASK;
      boolean kept = i < next.length && next[i] == each;
      if (offset != 0 && !kept && BitmapLoader.sound(each, geometry)) {
        drop(offset, geometry.clusterSize());
      }
    }
    drop(entry.tableOffset(), (long) entry.tableEntries() * Long.BYTES);
  }

  private void drop(long offset, long bytes) {
    parts.dropped().drop(geometry.hostCluster(offset), geometry.clustersFor(bytes));
  }

  /// Frees the allocated clusters, which the header does not refer to.
  void undo(Exception cause) {
    try {
      for (ClusterRun run : runs) {
        parts.allocator().unallocate(run.first(), run.count());
        parts.metadata().remove(run.first(), run.count());
      }
    } catch (IOException e) {
      cause.addSuppressed(e);
    }
  }
}
