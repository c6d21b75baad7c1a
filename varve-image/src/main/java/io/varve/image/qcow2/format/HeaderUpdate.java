// SPDX-License-Identifier: Apache-2.0
package io.varve.image.qcow2.format;

import java.nio.ByteBuffer;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import org.jspecify.annotations.Nullable;

/// Plans a crash-safe update of the first cluster. Whichever unflushed 512-byte sectors are lost,
/// the result is the old or the new header area.
///
/// The write of the first sector is the commit point: it is atomic, and locates everything else.
/// Nothing outside that sector is overwritten while it is in use. The writes are:
///
/// 1. If extensions extend past the first sector: that sector without the optional feature name
///    table. Only the old backing file name is then outside it.
/// 2. The part of the new area outside the first sector, avoiding the old name.
/// 3. The new first sector.
/// 4. If the new extensions overlap the old name: the rest of them, and then the first sector
///    again, with the table.
///
/// Each step is flushed. A change that stays inside the first sector is one write and one flush.
///
/// **Not covered.** If the unknown extensions of an image do not fit the first sector and must
/// move, or a cluster of 1 or 2 KiB has no space for two long names, the area is written at once,
/// as QEMU always does.
public final class HeaderUpdate {
  static final int SECTOR = 512;

  /// One step of the plan.
  ///
  /// @param position host offset in bytes
  /// @param bytes within one sector, so that the write is atomic
  /// @param flushAfter the storage is flushed before the next step
  public record SectorWrite(int position, Bytes bytes, boolean flushAfter) {}

  private final HeaderArea next;
  private final HeaderArea old;
  private final List<SectorWrite> writes = new ArrayList<>();

  /// Places the backing file name directly after the extensions, even if it could stay where it is.
  private final boolean packName;

  /// The first cluster as it is after the steps so far.
  private final byte[] image;

  private HeaderUpdate(byte[] image, HeaderArea old, HeaderArea next, boolean packName) {
    this.packName = packName;
    this.image = image;
    this.old = old;
    this.next = next;
  }

  /// Returns the writes in order; none if nothing changes.
  ///
  /// @param oldCluster0 the first cluster as it is in the file; may end where the file ends
  /// @throws Qcow2FormatException UNSUPPORTED if the new area does not fit; nothing is planned
  public static List<SectorWrite> plan(byte[] oldCluster0, HeaderArea next)
      throws Qcow2FormatException {
    HeaderArea old = HeaderArea.inspect(ByteBuffer.wrap(oldCluster0));
    return plan(oldCluster0, old.inOrder(), next.inOrder(), false);
  }

  /// Like [#plan], but keeps the order of the new extensions, and places the backing file name
  /// directly after them unless the old name occupies that space.
  public static List<SectorWrite> planAsOrdered(byte[] oldCluster0, HeaderArea next)
      throws Qcow2FormatException {
    return plan(oldCluster0, HeaderArea.inspect(ByteBuffer.wrap(oldCluster0)), next, true);
  }

  private static List<SectorWrite> plan(
      byte[] oldCluster0, HeaderArea old, HeaderArea next, boolean packName)
      throws Qcow2FormatException {
    int clusterSize = next.header().clusterSize();
    if (old.header().clusterSize() != clusterSize) {
      throw new IllegalArgumentException("the cluster size of an image never changes");
    }
    byte[] image = Arrays.copyOf(oldCluster0, clusterSize);
    HeaderUpdate update = new HeaderUpdate(image, old, next, packName);
    update.plan();
    return update.writes;
  }

  private void plan() throws Qcow2FormatException {
    HeaderLayout natural = HeaderLayout.natural(next);
    if (planInFirstSector(inPlace()) || planInFirstSector(natural) || planAround(natural)) {
      return;
    }
    step(natural::writeTo);
  }

  /// The new layout with the backing file name at its old offset, so that only the extensions
  /// change.
  private @Nullable HeaderLayout inPlace() {
    Bytes name = next.backing();
    int end = HeaderLayout.lengthOf(next);
    int nameAt = (int) old.header().backingOffset();
    boolean stays = !packName && name != null && name.equals(old.backing()) && end <= nameAt;
    return stays ? new HeaderLayout(next, end, nameAt) : null;
  }

  private boolean planInFirstSector(@Nullable HeaderLayout layout) {
    if (layout == null) {
      return false;
    }
    // Zero the bytes that the new area no longer uses, as QEMU does.
    Change rewrite = onZeros(layout, SECTOR);
    byte[] target = image.clone();
    rewrite.apply(target);
    if (!Arrays.equals(image, SECTOR, image.length, target, SECTOR, target.length)) {
      return false;
    }
    step(rewrite);
    return true;
  }

  private boolean planAround(HeaderLayout natural) {
    HeaderLayout target = besideOldName(natural);
    if (target == null) {
      target = besideOldName(bare(natural));
    }
    if (target == null) {
      return false;
    }
    HeaderLayout first = overlapsOldName(SECTOR, target.areaEnd()) ? bare(target) : target;
    if (first != target && first.areaEnd() > SECTOR) {
      return false;
    }
    if (oldAreaEnd() > SECTOR) {
      HeaderLayout withoutTable = oldWithoutTable();
      if (withoutTable == null) {
        return false;
      }
      step(part(withoutTable::writeArea, 0, SECTOR));
    }
    step(part(first::writeTo, SECTOR, image.length));
    step(part(first::writeTo, 0, SECTOR));
    if (first != target) {
      step(part(target::writeTo, SECTOR, image.length));
      step(part(target::writeTo, 0, SECTOR));
    }
    if (packName) {
      step(part(onZeros(target, image.length), SECTOR, image.length));
    }
    return true;
  }

  /// A new layout whose backing file name does not overlap the old name outside the first sector,
  /// or null if there is none.
  private @Nullable HeaderLayout besideOldName(HeaderLayout natural) {
    if (next.backing() == null) {
      return natural;
    }
    int oldAt = (int) old.header().backingOffset();
    if (!packName && next.backing().equals(old.backing()) && natural.areaEnd() <= oldAt) {
      return natural.withNameAt(oldAt);
    }
    int nameLength = HeaderLayout.nameLength(next);
    int nameAt = natural.areaEnd();
    if (overlapsOldName(Math.max(SECTOR, nameAt), nameAt + nameLength)) {
      nameAt = Math.max(nameAt, oldNameEnd());
    }
    return nameAt + nameLength <= image.length ? natural.withNameAt(nameAt) : null;
  }

  private static HeaderLayout bare(HeaderLayout layout) {
    HeaderArea area = layout.area().without(HeaderExtension.FEATURE_NAMES);
    return new HeaderLayout(area, HeaderLayout.lengthOf(area), layout.nameAt());
  }

  /// The old area with all its extensions in the first sector, or null if they do not fit.
  private @Nullable HeaderLayout oldWithoutTable() {
    HeaderArea area = old.without(HeaderExtension.FEATURE_NAMES);
    int end = HeaderLayout.lengthOf(area);
    int nameAt = (int) old.header().backingOffset();
    boolean fits = end <= SECTOR && (area.backing() == null || end <= nameAt);
    return fits ? new HeaderLayout(area, end, nameAt) : null;
  }

  /// The end of the extensions in the old area. It excludes the end marker if the backing file name
  /// overlaps it.
  private int oldAreaEnd() {
    int end = old.header().headerLength();
    for (HeaderExtension extension : old.extensions()) {
      end += extension.encodedLength();
    }
    long nameAt = old.header().backingOffset();
    int marker = end + HeaderExtension.PREFIX;
    return nameAt != 0 && marker > nameAt ? end : marker;
  }

  private int oldNameEnd() {
    return (int) old.header().backingOffset() + HeaderLayout.nameLength(old);
  }

  private boolean overlapsOldName(int from, int to) {
    Bytes name = old.backing();
    return name != null && from < oldNameEnd() && to > old.header().backingOffset();
  }

  private static Change onZeros(HeaderLayout layout, int end) {
    return bytes -> {
      Arrays.fill(bytes, 0, end, (byte) 0);
      layout.writeTo(bytes);
    };
  }

  private interface Change {
    void apply(byte[] image);
  }

  /// Restricts a change to the bytes `[from, to)`.
  private static Change part(Change change, int from, int to) {
    return image -> {
      byte[] whole = image.clone();
      change.apply(whole);
      System.arraycopy(whole, from, image, from, to - from);
    };
  }

  /// Plans the sectors that `change` changes, and a flush after them.
  private void step(Change change) {
    byte[] before = image.clone();
    change.apply(image);
    int planned = writes.size();
    for (int at = 0; at < image.length; at += SECTOR) {
      if (!Arrays.equals(before, at, at + SECTOR, image, at, at + SECTOR)) {
        byte[] sector = Arrays.copyOfRange(image, at, at + SECTOR);
        writes.add(new SectorWrite(at, Bytes.of(sector), false));
      }
    }
    if (writes.size() > planned) {
      SectorWrite last = writes.removeLast();
      writes.add(new SectorWrite(last.position(), last.bytes(), true));
    }
  }
}
