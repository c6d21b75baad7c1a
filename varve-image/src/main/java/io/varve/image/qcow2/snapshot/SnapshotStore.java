// SPDX-License-Identifier: Apache-2.0
package io.varve.image.qcow2.snapshot;

import io.varve.image.UnsupportedImageException;
import io.varve.image.qcow2.FreedSpace;
import io.varve.image.qcow2.SnapshotRequest;
import io.varve.image.qcow2.alloc.ClusterRun;
import io.varve.image.qcow2.alloc.Loss;
import io.varve.image.qcow2.format.FeatureBits;
import io.varve.image.qcow2.format.Geometry;
import io.varve.image.qcow2.format.L1Entry;
import io.varve.image.qcow2.format.SnapshotEntry;
import io.varve.image.qcow2.format.SnapshotLineage;
import io.varve.image.qcow2.format.SnapshotTable;
import io.varve.image.qcow2.io.ActiveTree;
import io.varve.image.qcow2.io.ImageParts;
import io.varve.image.qcow2.metadata.EntryTable;
import io.varve.image.qcow2.metadata.FlushOrder;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.time.Instant;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import java.util.Objects;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;

/// Creates, applies and deletes internal snapshots (spec: "Snapshots"). Under the exclusive lock.
///
/// ```
/// create:  counts +1, copy of L1, new snapshot table | COPIED off | header names the table |
/// apply:   counts +1 of the target, new L1 | COPIED off | header names L1 and size | counts -1 of the old
/// delete:  new snapshot table | header names it | counts -1, punch | COPIED back on
/// receive: counts +1 of the base, copy of its L1 | the guest's writes go there | new snapshot table,
///          COPIED off | header names the table
/// ```
///
/// (`|` is a barrier.) Each operation commits with one header write within a sector. Between
/// barriers, refcounts and COPIED flags disagree, so version 3 sets the dirty bit for the whole
/// operation, and the next opener repairs the image after a crash. In version 2, a crash at worst
/// leaves refcounts too high and COPIED flags clear. That loses no data, and the operation's caller
/// repairs it.
public final class SnapshotStore {
  private final ImageParts parts;
  private final Geometry geometry;
  private final FlushOrder order;
  private final TreeRefs refs;
  private final ActiveTree active;
  private List<SnapshotEntry> entries;
  private long tableBytes;

  /// The disk's own L1 table while a draft is active, otherwise null.
  private @Nullable EntryTable home;

  public SnapshotStore(ImageParts parts, ActiveTree active, SnapshotTable.Loaded loaded) {
    this.parts = parts;
    this.geometry = parts.geometry();
    this.order = parts.flushOrder();
    this.refs = new TreeRefs(parts);
    this.active = active;
    this.entries = loaded.entries();
    this.tableBytes = loaded.length();
  }

  public List<SnapshotEntry> entries() {
    return entries;
  }

  /// Length of the snapshot table in the file.
  public long tableBytes() {
    return tableBytes;
  }

  /// Takes a snapshot of the active state and returns its entry.
  ///
  /// @throws UnsupportedImageException if a refcount would overflow; the image is then unchanged
  public SnapshotEntry create(SnapshotRequest request) throws IOException {
    if (parts.data().external()) {
      throw new UnsupportedImageException(
          parts.storage().name()
              + ": an image with an external data file cannot have internal snapshots; clone it");
    }
    begin();
    EntryTable activeL1 = active.map().l1();
    long[] l1 = unshared(activeL1, activeL1.size());
    Attempt attempt = new Attempt();
    List<SnapshotEntry> next;
    ClusterRun table;
    try {
      // Allocate the table first, as QEMU does, so that corruption is detected before the tree's
      // refcounts change.
      long offset = attempt.store(l1);
      attempt.count(l1);
      next = with(entryFor(request, offset, l1.length, parts.header().now().size()), request);
      table = attempt.write(SnapshotTable.encode(next, parts.header().now().size()));
      attempt.flush();
    } catch (IOException e) {
      throw attempt.undo(e);
    }
    finish(() -> {
      refs.clearCopied(l1);
      for (int i = 0; i < activeL1.size(); i++) {
        activeL1.set(i, activeL1.get(i) & ~L1Entry.COPIED);
      }
      order.commitFlags();
      order.barrier();

      switchTable(next, table);
      dropVmState(request);
    });
    return next.getLast();
  }

  /// Appends a snapshot. QEMU layout mode records its lineage only if another snapshot already has
  /// one.
  private List<SnapshotEntry> with(SnapshotEntry taken, SnapshotRequest request) {
    boolean hasLineage = entries.stream().anyMatch(entry -> SnapshotLineage.of(entry).isPresent());
    if (hasLineage || !parts.rules().qemuLayout()) {
      return SnapshotLineage.taken(entries, taken, request.origin());
    }
    return Stream.concat(entries.stream(), Stream.of(taken)).toList();
  }

  @FunctionalInterface
  private interface Rest {
    void run() throws IOException;
  }

  /// Runs the part of an operation that cannot be rolled back. If it fails, the layer refuses
  /// further changes and the dirty bit stays set, so that the next opener repairs the image.
  private void finish(Rest rest) throws IOException {
    try {
      rest.run();
      end();
    } catch (IOException e) {
      order.breakOff(e);
      throw e;
    }
  }

  private SnapshotEntry entryFor(
      SnapshotRequest request, long l1Offset, int l1Size, long diskSize) {
    Instant when = request.when();
    return SnapshotEntry.of(
            l1Offset,
            l1Size,
            nextId(),
            request.name(),
            (int) when.getEpochSecond(),
            when.getNano(),
            diskSize)
        .withVmState(request.vmStateSize(), request.vmClockNanos(), request.icount());
  }

  /// The snapshot has the VM state now; in the active tree it would be copied on the next write.
  private void dropVmState(SnapshotRequest request) throws IOException {
    if (request.vmStateSize() <= 0) {
      return;
    }
    EntryTable l1 = active.map().l1();
    int first = (int) geometry.l1EntriesFor(parts.header().now().size());
    long[] gone = l1.copyOfEntries(l1.size());
    Arrays.fill(gone, 0, Math.min(first, gone.length), 0);
    for (int i = first; i < l1.size(); i++) {
      l1.set(i, 0);
    }
    order.commit();
    refs.remove(gone);
  }

  /// Makes the state of `entry` the active one; the previous state is freed.
  ///
  /// In QEMU layout mode, the new L1 table is moved to the old one's offset once that is
  /// unreferenced.
  public void apply(SnapshotEntry entry) throws IOException {
    long diskSize = entry.diskSizeOr(parts.header().now().size());
    requireSizeFits(entry.name(), diskSize);
    EntryTable whole = SnapshotL1.loadWhole(parts.storage(), geometry, entry);
    begin();
    EntryTable oldTable = active.map().l1();
    long[] old = oldTable.copyOfEntries(oldTable.size());
    boolean asQemu = parts.rules().qemuLayout();
    int least = asQemu ? old.length : (int) geometry.l1EntriesFor(diskSize);
    long[] target = unshared(whole, Math.max(whole.size(), least));
    long[] gained = target.clone();
    leaveOutCommon(gained, old);
    long fileEnd = parts.storage().size();
    Attempt attempt = new Attempt();
    List<SnapshotEntry> next = SnapshotLineage.standingOn(entry, entries);
    long offset;
    ClusterRun table;
    try {
      attempt.count(gained);
      offset = attempt.store(target);
      table =
          next.equals(entries)
              ? null
              : attempt.write(SnapshotTable.encode(next, parts.header().now().size()));
      attempt.flush();
    } catch (IOException e) {
      throw attempt.undo(e);
    }
    finish(() -> {
      refs.clearCopied(gained);
      order.barrier();

      parts.header().writeSizeAndL1(diskSize, target.length, offset);
      order.barrier();
      if (table != null) {
        switchTable(next, table);
      }
      boolean home = asQemu && target.length == oldTable.size();
      if (home) {
        EntryTable.store(parts.storage(), oldTable.offset(), target);
        order.barrier();
        parts.header().writeSizeAndL1(diskSize, target.length, oldTable.offset());
        order.barrier();
      }

      active.switchTo(new EntryTable(home ? oldTable.offset() : offset, target));
      for (long l1Entry : target) {
        if (l1Entry != 0) {
          parts.metadata().add(geometry.hostCluster(L1Entry.offset(l1Entry)));
        }
      }
      refs.remove(old);
      dropTable(home ? offset : oldTable.offset(), oldTable.byteLength());
      if (home && table == null) {
        cutTo(fileEnd);
      }
    });
  }

  private void requireSizeFits(String name, long diskSize) throws UnsupportedImageException {
    if (parts.version() < 3 && diskSize != parts.header().now().size()) {
      throw new UnsupportedImageException(
          "%s: snapshot '%s': its disk has %d bytes, now %d, and version 2 cannot change the size with"
                  .formatted(parts.storage().name(), name, diskSize, parts.header().now().size())
              + " snapshots; convert the image to version 3");
    }
  }

  /// Redirects writes to a draft copy of `base` that nothing on disk refers to. [#keepDraft] turns
  /// it into a snapshot, and [#dropDraft] discards it. Both restore the previous active state.
  ///
  /// @param name of the snapshot that it is to become
  public void beginDraft(SnapshotEntry base, String name, long diskSize) throws IOException {
    requireSizeFits(name, diskSize);
    long baseSize = base.diskSizeOr(parts.header().now().size());
    EntryTable whole = SnapshotL1.loadWhole(parts.storage(), geometry, base);
    begin();
    long length = Math.max(1, geometry.l1EntriesFor(diskSize));
    // Omit the VM state, and any tables beyond the smaller of the two sizes.
    long kept = Math.min(length, geometry.l1EntriesFor(baseSize));
    long[] l1 = Arrays.copyOf(unshared(whole, (int) kept), (int) length);
    Attempt attempt = new Attempt();
    long offset;
    try {
      attempt.count(l1);
      offset = attempt.store(l1);
      attempt.flush();
    } catch (IOException e) {
      throw attempt.undo(e);
    }
    try {
      refs.clearCopied(l1);
      order.barrier();
    } catch (IOException e) {
      order.breakOff(e);
      throw e;
    }
    home = active.map().l1();
    active.switchTo(new EntryTable(offset, l1));
    for (long l1Entry : l1) {
      if (l1Entry != 0) {
        parts.metadata().add(geometry.hostCluster(L1Entry.offset(l1Entry)));
      }
    }
    long cluster = geometry.clusterSize();
    long mapped = Math.min(baseSize, length * geometry.bytesPerL2Table());
    active.zeros().drop((diskSize + cluster - 1) & -cluster, (mapped + cluster - 1) & -cluster);
  }

  /// Turns the draft into a child snapshot of its base. After a failure, the draft still exists.
  public SnapshotEntry keepDraft(SnapshotEntry base, SnapshotRequest request, long diskSize)
      throws IOException {
    order.settle();
    EntryTable table = active.map().l1();
    long[] l1 = unshared(table, table.size());
    SnapshotEntry made = entryFor(request, table.offset(), l1.length, diskSize);
    List<SnapshotEntry> next =
        SnapshotLineage.received(entries, made, base, Objects.requireNonNull(request.origin()));
    Attempt attempt = new Attempt();
    ClusterRun snapshots;
    try {
      snapshots = attempt.write(SnapshotTable.encode(next, parts.header().now().size()));
      attempt.flush();
    } catch (IOException e) {
      throw attempt.undo(e);
    }
    finish(() -> {
      refs.clearCopied(l1);
      EntryTable.store(parts.storage(), table.offset(), l1);
      order.barrier();

      restoreActive(Objects.requireNonNull(home));
      switchTable(next, snapshots);
    });
    return next.getLast();
  }

  /// Discards the draft, if any. The active state is restored even if this throws, but the draft's
  /// clusters then leak.
  public void dropDraft() throws IOException {
    EntryTable own = home;
    if (own == null) {
      return;
    }
    EntryTable draft = active.map().l1();
    restoreActive(own);
    begin();
    finish(() -> {
      refs.remove(draft.copyOfEntries(draft.size()));
      dropTable(draft.offset(), draft.byteLength());
      order.commit();
    });
  }

  private void restoreActive(EntryTable own) {
    active.switchTo(own);
    home = null;
  }

  /// Truncates the space that the temporary L1 table added to the file.
  private void cutTo(long fileEnd) throws IOException {
    order.commit();
    order.commitCounts();
    if (!parts.storage().capabilities().fixedSize() && parts.storage().size() > fileEnd) {
      parts.storage().truncate(fileEnd);
      parts.allocator().endMoved(geometry.clustersFor(fileEnd));
    }
  }

  /// Rewrites the snapshot table if any entry lacks its disk size.
  public void tellSizes() throws IOException {
    if (entries.stream().allMatch(entry -> entry.diskSize() >= 0)) {
      return;
    }
    begin();
    byte[] encoded = SnapshotTable.encode(entries, parts.header().now().size());
    List<SnapshotEntry> next = SnapshotTable.parse(ByteBuffer.wrap(encoded), entries.size());
    Attempt attempt = new Attempt();
    ClusterRun table;
    try {
      table = attempt.write(encoded);
      attempt.flush();
    } catch (IOException e) {
      throw attempt.undo(e);
    }
    finish(() -> switchTable(next, table));
  }

  /// Removes `entry` and frees what only it held.
  public FreedSpace delete(SnapshotEntry entry) throws IOException {
    long freedBefore = parts.dropped().freedBytes();
    long punchedBefore = parts.dropped().punchedBytes();
    begin();
    long[] l1 = load(entry);
    List<SnapshotEntry> next = SnapshotLineage.without(entry, entries);
    Attempt attempt = new Attempt();
    ClusterRun table = null;
    try {
      if (!next.isEmpty()) {
        table = attempt.write(SnapshotTable.encode(next, parts.header().now().size()));
      }
      attempt.flush();
    } catch (IOException e) {
      throw attempt.undo(e);
    }
    ClusterRun newTable = table;
    finish(() -> {
      switchTable(next, newTable);

      refs.remove(l1);
      dropTable(entry.l1Offset(), (long) l1.length * Long.BYTES);
      order.commit();
      try {
        restoreCopied();
      } catch (IOException e) {
        // Retry once, because version 2 has no dirty bit to make the next opener repair this.
        restoreCopied();
        throw e;
      }
    });
    // Subtract the new snapshot table, which replaced the old one.
    long taken = newTable == null ? 0 : newTable.count() * geometry.clusterSize();
    return new FreedSpace(
        parts.dropped().freedBytes() - freedBefore - taken,
        Math.max(0, parts.dropped().punchedBytes() - punchedBefore - taken));
  }

  private void restoreCopied() throws IOException {
    refs.restoreCopied(active.map().l1());
    order.commitFlags();
    order.barrier();
  }

  private long[] load(SnapshotEntry entry) throws IOException {
    EntryTable l1 = SnapshotL1.load(parts.storage(), geometry, entry);
    return l1.copyOfEntries(l1.size());
  }

  /// Copies the entries of an L1 table, including any VM state, with COPIED cleared.
  private static long[] unshared(EntryTable table, int length) {
    long[] entries = table.copyOfEntries(length);
    for (int i = 0; i < entries.length; i++) {
      entries[i] &= ~L1Entry.COPIED;
    }
    return entries;
  }

  /// Removes the L2 tables that both trees already share. Their references just move from one tree
  /// to the other, so no refcount changes. After few writes, this skips nearly the whole disk.
  private static void leaveOutCommon(long[] gained, long[] old) {
    for (int i = 0; i < Math.min(gained.length, old.length); i++) {
      if (gained[i] == old[i]) {
        gained[i] = 0;
        old[i] = 0;
      }
    }
  }

  private String nextId() {
    long highest = 0;
    for (SnapshotEntry entry : entries) {
      highest = Math.max(highest, leadingNumber(entry.id()));
    }
    return Long.toString(highest + 1);
  }

  /// Parses the leading digits like C's `strtoul`, which QEMU uses. Returns 0 if there are none.
  private static long leadingNumber(String id) {
    long number = 0;
    for (int i = 0; i < id.length() && i < 18 && Character.isDigit(id.charAt(i)); i++) {
      number = number * 10 + Character.digit(id.charAt(i), 10);
    }
    return number;
  }

  private void begin() throws IOException {
    order.settle();
    setDirtyBit(true);
  }

  private void end() throws IOException {
    order.settle();
    setDirtyBit(false);
  }

  private void setDirtyBit(boolean on) throws IOException {
    if (parts.version() < 3) {
      return;
    }
    long bits = parts.header().now().incompatible();
    long next = on ? bits | FeatureBits.DIRTY : bits & ~FeatureBits.DIRTY;
    parts.header().writeFeatures(next, parts.header().now().autoclear());
    order.barrier();
  }

  /// Tracks an operation's changes before its header write, so that they can be undone after a
  /// refusal or a full disk.
  private final class Attempt {
    private final List<ClusterRun> runs = new ArrayList<>();
    private long[] counted = {};

    void count(long[] l1) throws IOException {
      refs.add(l1);
      counted = l1;
    }

    long store(long[] l1) throws IOException {
      ClusterRun run = allocate((long) l1.length * Long.BYTES);
      EntryTable.store(parts.storage(), geometry.hostOffset(run.first()), l1);
      return geometry.hostOffset(run.first());
    }

    ClusterRun write(byte[] table) throws IOException {
      ClusterRun run = allocate(table.length);
      parts.storage().write(geometry.hostOffset(run.first()), ByteBuffer.wrap(table));
      return run;
    }

    private ClusterRun allocate(long bytes) throws IOException {
      long clusters = geometry.clustersFor(bytes);
      ClusterRun run = parts.allocator().allocate(clusters);
      runs.add(run);
      parts.metadata().add(run.first(), run.count());
      return run;
    }

    /// Makes these changes durable.
    void flush() throws IOException {
      order.commitTables();
    }

    IOException undo(IOException cause) {
      // QEMU leaks the table on a refcount overflow. Do the same, so that a check reports the same
      // result.
      boolean kept = parts.rules().qemuLayout() && cause instanceof UnsupportedImageException;
      try {
        for (ClusterRun run : kept ? List.<ClusterRun>of() : runs) {
          parts.allocator().unallocate(run.first(), run.count());
          parts.metadata().remove(run.first(), run.count());
        }
        refs.takeBack(counted, Long.MAX_VALUE);
        end();
      } catch (IOException e) {
        cause.addSuppressed(e);
      }
      return cause;
    }
  }

  private void switchTable(List<SnapshotEntry> next, @Nullable ClusterRun table)
      throws IOException {
    long oldOffset = parts.header().now().snapshotsOffset();
    long offset = table == null ? 0 : geometry.hostOffset(table.first());
    parts.header().writeSnapshots(next.size(), offset);
    order.barrier();
    if (!entries.isEmpty()) {
      dropTable(oldOffset, tableBytes);
    }
    entries = List.copyOf(next);
    tableBytes = SnapshotTable.encode(next, parts.header().now().size()).length;
  }

  private void dropTable(long offset, long bytes) {
    if (offset != 0 && bytes > 0) {
      parts.dropped().drop(geometry.hostCluster(offset), geometry.clustersFor(bytes), Loss.DELETED);
    }
  }
}
