// SPDX-License-Identifier: Apache-2.0
package io.varve.image.qcow2.io;

import static io.varve.image.qcow2.metadata.ImageDamage.hex;

import io.varve.image.CorruptImageException;
import io.varve.image.ExtentKind;
import io.varve.image.GuestOffset;
import io.varve.image.LayerExtent;
import io.varve.image.qcow2.format.Geometry;
import io.varve.image.qcow2.format.Header;
import io.varve.image.qcow2.format.L1Entry;
import io.varve.image.qcow2.format.L2Entry;
import io.varve.image.qcow2.metadata.EntryTable;
import io.varve.image.qcow2.metadata.ImageDamage;
import io.varve.image.qcow2.metadata.MetadataBlock;
import io.varve.image.qcow2.metadata.MetadataCache;
import java.io.IOException;
import java.util.Objects;
import org.jspecify.annotations.Nullable;

/// Maps guest clusters to host clusters through one L1 table: the active one, or a snapshot's
/// (spec: "Cluster mapping"). Under the layer's shared lock at least.
public final class ClusterMap {
  private static final int MAX_SLICE = 64 << 10;

  private final ImageDamage damage;
  private final Geometry geometry;
  private final int version;
  private final MetadataCache cache;
  private EntryTable l1;
  private final FileEnd end;
  private final boolean external;

  /// @param end the end of the file, which clusters must not exceed
  public ClusterMap(
      Header header, MetadataCache cache, EntryTable l1, FileEnd end, ImageDamage damage) {
    this.damage = damage;
    this.geometry = header.geometry();
    this.version = header.version();
    this.cache = cache;
    this.l1 = l1;
    this.external = header.externalDataFile();
    this.end = end;
  }

  public EntryTable l1() {
    return l1;
  }

  /// Under the layer's exclusive lock.
  void switchTo(EntryTable other) {
    l1 = other;
  }

  /// The state of the cluster that holds this guest offset, without validating its entry.
  public ClusterState state(long guestOffset) throws IOException {
    long table = l2Table(guestOffset);
    return table == 0 ? ClusterState.NONE : stateIn(table, guestOffset);
  }

  /// Counts the consecutive empty entries from this offset, up to `most` in one L2 table. This is
  /// the fast path for new images. Returns 0 if entries must be examined individually.
  long emptyClusters(long guestOffset, long most) throws IOException {
    long table = l2Table(guestOffset);
    return table == 0 || geometry.extendedL2()
        ? 0
        : emptyEntries(table, geometry.l2Index(guestOffset), most);
  }

  /// Counts the consecutive empty entries of an L2 table from `index`, up to `most`.
  private long emptyEntries(long table, int index, long most) throws IOException {
    int entry = geometry.l2EntrySize();
    long first = table + (long) index * entry;
    long words = most * entry / Long.BYTES;
    long count = 0;
    while (count < words) {
      long word = first + count * Long.BYTES;
      // In a sparse layer, most of each table is a hole in the file.
      long stored = cache.storedFrom(word, first + words * Long.BYTES);
      if (stored > word) {
        count += (stored - word) / Long.BYTES;
        continue;
      }
      MetadataBlock block = cache.get(word);
      count += block.zeros(word, words - count);
      if (first + count * Long.BYTES < block.offset() + cache.blockSize()) {
        break;
      }
    }
    return count * Long.BYTES / entry;
  }

  /// The state of a cluster that is about to be written in place.
  ClusterState stateToWrite(long guestOffset) throws IOException {
    ClusterState state = state(guestOffset);
    if (state.writableInPlace() && !geometry.isClusterAligned(state.host())) {
      throw damage.fatal(
          (state.zero() != 0 ? "Preallocated zero" : "Data")
              + " cluster offset "
              + hex(state.host())
              + " unaligned (guest offset: "
              + hex(guestOffset)
              + ")");
    }
    return state;
  }

  /// True if the L2 table that maps this guest offset, which exists, belongs to the active tree
  /// alone.
  boolean ownsTable(long guestOffset) {
    return L1Entry.copied(l1.get((int) geometry.l1Index(guestOffset)));
  }

  /// Fails if an entry is corrupt.
  void requireSound(ClusterState state, long guestOffset) throws IOException {
    String defect = defect(state, guestOffset);
    if (defect != null) {
      throw damage.fatal(defect);
    }
  }

  /// Host offset of the L2 table that maps this guest offset, 0 if there is none.
  public long l2Table(long guestOffset) throws IOException {
    long index = geometry.l1Index(guestOffset);
    if (index >= l1.size()) {
      return 0;
    }
    long offset = L1Entry.offset(l1.get((int) index));
    if (!geometry.isClusterAligned(offset)) {
      throw damage.unalignedTable(offset, index);
    }
    end.requireCluster(offset, "L1 entry", index);
    return offset;
  }

  private ClusterState stateIn(long table, long guestOffset) throws IOException {
    long position = table + (long) geometry.l2Index(guestOffset) * geometry.l2EntrySize();
    MetadataBlock block = cache.get(position);
    long entry = block.word(position);
    long bitmap = geometry.extendedL2() ? block.word(position + Long.BYTES) : 0;
    ClusterState state = ClusterState.of(entry, bitmap, geometry.extendedL2(), external);
    end.requireCluster(hostNeeded(state), "L2 entry of guest offset", guestOffset);
    return state;
  }

  private long hostNeeded(ClusterState state) {
    if (state.compressed()) {
      return L2Entry.compressedOffset(state.entry(), geometry.clusterBits());
    }
    return state.hasHost() && state.allocated() != 0 && !external ? state.host() : 0;
  }

  /// QEMU's message for a corrupt entry; null if it appears valid.
  private @Nullable String defect(ClusterState state, long guestOffset) throws IOException {
    if (state.compressed()) {
      return external
          ? "Compressed cluster entry found in image with external data file" + where(guestOffset)
          : null;
    }
    if (version < 3 && L2Entry.zero(state.entry())) {
      return "Zero cluster entry found in pre-v3 image" + where(guestOffset);
    }
    if (badBitmap(state)) {
      return "Invalid cluster entry found " + where(guestOffset);
    }
    if (state.hasHost() && !geometry.isClusterAligned(state.host())) {
      return "Cluster allocation offset " + hex(state.host()) + " unaligned" + where(guestOffset);
    }
    long cluster = geometry.clusterStart(guestOffset);
    return state.hasHost() && external && state.host() != cluster
        ? "External data file host cluster offset %s does not match guest cluster offset: %s, L2 index: %s)"
            .formatted(hex(state.host()), hex(cluster), hex(sliceIndex(guestOffset)))
        : null;
  }

  private String where(long guestOffset) throws IOException {
    return " (L2 offset: %s, L2 index: %s)"
        .formatted(hex(l2Table(guestOffset)), hex(sliceIndex(guestOffset)));
  }

  private boolean badBitmap(ClusterState state) {
    return geometry.extendedL2()
        && ((state.allocated() & state.zero()) != 0
            || (!state.hasHost() && state.allocated() != 0));
  }

  /// QEMU's messages give the index within its cached slice of the table.
  private int sliceIndex(long guestOffset) {
    int perSlice = Math.min(geometry.clusterSize(), MAX_SLICE) / geometry.l2EntrySize();
    return geometry.l2Index(guestOffset) & (perSlice - 1);
  }

  /// True if the L2 entries of a range are in memory.
  public boolean isCached(long at, long length) throws IOException {
    long span = (long) (cache.blockSize() / geometry.l2EntrySize()) << geometry.clusterBits();
    for (long position = at; position < at + length; position = (position & -span) + span) {
      long table = l2TableOrDamaged(position);
      long entry = table + (long) geometry.l2Index(position) * geometry.l2EntrySize();
      if (table != 0 && (table < 0 || !cache.contains(entry))) {
        return false;
      }
    }
    return true;
  }

  /// The extent at `at`, at most `maxLength` bytes.
  public LayerExtent extent(long at, long maxLength) throws IOException {
    return continued(piece(at, at + maxLength), at + maxLength, true);
  }

  /// Like [#extent], but returns null for a corrupt entry instead of reporting it.
  public @Nullable LayerExtent peek(long at, long maxLength) throws IOException {
    try {
      LayerExtent first = sound(at) ? piece(at, at + maxLength, false) : null;
      return first == null ? null : continued(first, at + maxLength, false);
    } catch (CorruptImageException e) {
      return null;
    }
  }

  private boolean sound(long at) throws IOException {
    long table = l2TableOrDamaged(at);
    return table == 0 || (table > 0 && defect(stateIn(table, at), at) == null);
  }

  private LayerExtent continued(LayerExtent first, long end, boolean reportDamage)
      throws IOException {
    long at = first.start();
    LayerExtent found = first;
    while (found.end() < end) {
      long plain = plainRun(found, end);
      if (plain > 0) {
        found = new LayerExtent(at, found.length() + plain, found.kind(), found.hostOffset());
        continue;
      }
      if (!reportDamage && !sound(found.end())) {
        break;
      }
      LayerExtent next = piece(found.end(), end, false);
      if (next == null || !found.isContinuedBy(next)) {
        break;
      }
      found = new LayerExtent(at, next.end() - at, found.kind(), found.hostOffset());
    }
    return found;
  }

  /// The fast path for extending an extent: compares raw entries, and returns the length of the
  /// whole clusters that continue `found`. Returns 0 if entries must be decoded individually.
  private long plainRun(LayerExtent found, long end) throws IOException {
    long from = found.end();
    long expected = expectedEntry(found);
    if (expected < 0 || external || geometry.inCluster(from) != 0) {
      return 0;
    }
    long table = l2TableOrDamaged(from);
    int index = geometry.l2Index(from);
    long most = Math.min((end - from) >>> geometry.clusterBits(), geometry.l2Entries() - index);
    if (table <= 0) {
      return table == 0 && expected == 0 ? endOfMissing(from, end) - from : 0;
    }
    if (expected == 0 || geometry.extendedL2()) {
      return expected == 0 ? emptyEntries(table, index, most) << geometry.clusterBits() : 0;
    }
    int step = 0;
    if (found.kind() == ExtentKind.DATA) {
      step = geometry.clusterSize();
      most = Math.min(most, (this.end.known() - expected) >> geometry.clusterBits());
    }
    long count = 0;
    while (count < most) {
      long word = table + (index + count) * Long.BYTES;
      MetadataBlock block = cache.get(word);
      long blockEnd = block.offset() + cache.blockSize();
      int run = block.run(word, most - count, L2Entry.COPIED, expected, step);
      count += run;
      expected += (long) run * step;
      if (word + (long) run * Long.BYTES < blockEnd) {
        break;
      }
    }
    return count << geometry.clusterBits();
  }

  /// The guest offset of the next existing L2 table after a missing one, at most `end`.
  private long endOfMissing(long from, long end) {
    long index = geometry.l1Index(from) + 1;
    long last = Math.min(l1.size(), geometry.l1Index(end - 1) + 1);
    while (index < last && L1Entry.offset(l1.get((int) index)) == 0) {
      index++;
    }
    return index < last ? index * geometry.bytesPerL2Table() : end;
  }

  /// The raw entry, without COPIED, that would continue this extent; -1 if the fast path does not
  /// apply.
  private static long expectedEntry(LayerExtent found) {
    return switch (found.kind()) {
      case DATA -> found.hostOffset() + found.length();
      case ZERO -> found.hostOffset() < 0 ? L2Entry.ZERO : -1;
      case NONE -> found.hostOffset() < 0 ? 0 : -1;
      case ZERO_ALLOCATED, COMPRESSED -> -1;
    };
  }

  /// Like [#l2Table], but returns -1 if the entry is damaged.
  private long l2TableOrDamaged(long guestOffset) throws IOException {
    long index = geometry.l1Index(guestOffset);
    boolean damaged =
        index < l1.size() && !geometry.isClusterAligned(L1Entry.offset(l1.get((int) index)));
    return damaged ? -1 : l2Table(guestOffset);
  }

  /// An extent inside one cluster, or the whole span of a missing L2 table. For a caller that walks
  /// a range cluster by cluster: asking for the whole extent at each step would be quadratic.
  LayerExtent piece(long at, long end) throws IOException {
    return Objects.requireNonNull(piece(at, end, true));
  }

  /// @param failOnDamage true to report corruption; false to return null, which defers the error
  ///   until that range is accessed
  private @Nullable LayerExtent piece(long at, long end, boolean failOnDamage) throws IOException {
    long table = failOnDamage ? l2Table(at) : l2TableOrDamaged(at);
    if (table == 0) {
      long span = geometry.bytesPerL2Table();
      long tableEnd = (at / span + 1) * span;
      return new LayerExtent(at, Math.min(end, tableEnd) - at, ExtentKind.NONE, -1);
    }
    if (table < 0) {
      return null;
    }
    ClusterState state = stateIn(table, at);
    String defect = defect(state, at);
    if (defect != null) {
      if (!failOnDamage && !badBitmap(state)) {
        return null;
      }
      throw damage.fatal(defect);
    }
    long clusterStart = geometry.clusterStart(at);
    if (state.compressed()) {
      long length = Math.min(end, clusterStart + geometry.clusterSize()) - at;
      long host = L2Entry.compressedOffset(state.entry(), geometry.clusterBits());
      return new LayerExtent(at, length, ExtentKind.COMPRESSED, host);
    }
    int first = (int) (at - clusterStart) >>> geometry.subclusterBits();
    ExtentKind kind = kindOf(state, first);
    int last = first + 1;
    while (last < geometry.subclustersPerCluster() && kindOf(state, last) == kind) {
      last++;
    }
    long pieceEnd = Math.min(end, clusterStart + ((long) last << geometry.subclusterBits()));
    long host = state.hasHost() ? state.host() + (at - clusterStart) : -1;
    return new LayerExtent(at, pieceEnd - at, kind, host);
  }

  private static ExtentKind kindOf(ClusterState state, int subcluster) {
    if (state.hasData(subcluster)) {
      return ExtentKind.DATA;
    }
    if (state.readsZero(subcluster)) {
      return state.hasHost() ? ExtentKind.ZERO_ALLOCATED : ExtentKind.ZERO;
    }
    return ExtentKind.NONE;
  }

  /// The extent at `at`, which ends at the disk's end at the latest.
  ///
  /// @throws IllegalArgumentException if the range is outside of the disk
  public LayerExtent extentWithin(long diskSize, GuestOffset at, long maxLength)
      throws IOException {
    if (at.bytes() >= diskSize || maxLength <= 0) {
      throw new IllegalArgumentException(
          "range %s + %d is outside the disk of %d bytes".formatted(at, maxLength, diskSize));
    }
    return extent(at.bytes(), Math.min(maxLength, diskSize - at.bytes()));
  }
}
