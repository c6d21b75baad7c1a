// SPDX-License-Identifier: Apache-2.0
package io.varve.image.qcow2.metadata;

import io.varve.image.CorruptImageException;
import io.varve.image.ImageException;
import io.varve.image.storage.Storage;
import java.io.Flushable;
import java.io.IOException;
import java.nio.channels.ClosedChannelException;
import java.util.HashSet;
import java.util.Set;
import java.util.function.BooleanSupplier;
import java.util.function.Supplier;
import org.jspecify.annotations.Nullable;

/// The order in which changes of a layer reach the disk. This is the one place that arranges it.
///
/// Changes gather in memory and form an [Epoch]. [#seal()] ends it in memory, and what comes later
/// belongs to the next. Its way to the disk needs no lock:
///
/// ```
/// 1. guest data (already written when it was handed in),
///    increased refcounts, tables that nothing on disk refers to yet
///    ---- barrier ----
/// 2. refcount table, if it gained a block                          (rare)
///    ---- barrier ----
/// 3. references: entries of live L2 tables, L1 entries
///    ---- barrier ----
/// 4. clusters whose last reference went in 3: counted down, punched out
///    (the lowered counts are part of the next epoch's step 1)
/// ```
///
/// So a count is durable before a reference needs it, a reference is gone durably before a count
/// falls, and data that was durable elsewhere is durable before an index points to it. A crash
/// between any two writes leaves leaked clusters at worst.
///
/// **One barrier instead of two.** Where all counts are durable already, no table is new, and the
/// references of the epoch lead to nothing but what the guest wrote in it, to clusters that were
/// zero before (nobody said [#keepOrder()]), the first barrier protects nothing that a flush has
/// promised, and is left out. After a crash such a cluster may read as zero. (spec: "Reference
/// count handling"; docs/internals/flush-order.md.)
///
/// **No count at all.** Where counts may lag behind (spec: "lazy refcounts"), an epoch leaves them
/// out: they are written by [#settle()], and the image is marked as dirty until then.
///
/// **Failure.** After a write that fails (a full disk) `commit` can be called again. Any of the
/// epoch's references may be on disk then, so what follows keeps to the order for all of them. A
/// *flush* that fails says that the kernel may have lost writes it had accepted; the layer then
/// refuses all further changes, since what is on disk is unknown until it is opened again. Only a
/// storage that says so ([Storage#keepsUnflushed()]) is asked once more.
///
/// **A killed process.** [RedoWriter] keeps the changes of unwritten epochs recoverable.
///
/// **Threads.** Only under the layer's exclusive lock; [#barrier()] from any thread. One epoch at a
/// time is on its way to the disk: a change that must find its predecessors durable waits for it
/// here, and so does the next epoch.
public class FlushOrder {
  private final Storage storage;
  private final MetadataCache cache;
  private final Set<Long> unreferencedTables = new HashSet<>();
  private final RedoWriter redo = new RedoWriter();
  private EntryTable refcountTable = new EntryTable(0, new long[0]);
  private EntryTable l1 = new EntryTable(0, new long[0]);
  private @Nullable ImageDamage damage;
  private @Nullable OverlapCheck overlaps;
  private Supplier<Outcome> release = () -> _ -> {};
  private Runnable countsDurable = () -> {};
  private Flushable dataFlush = () -> {};
  private BooleanSupplier lag = () -> false;
  private boolean inOrder;
  private @Nullable Epoch underWay;
  private volatile @Nullable IOException broken;
  private volatile String brokenIn = "flush";
  private volatile boolean closed;

  /// Told once how an epoch ended. Where it is not durable, what was taken out waits on, for the
  /// next one.
  @FunctionalInterface
  public interface Outcome {
    /// What is to be done as soon as the epoch is durable, before [#ended]. Needs no lock.
    default void durable() {}

    void ended(boolean durable);
  }

  public FlushOrder(Storage storage, MetadataCache cache) {
    this.storage = storage;
    this.cache = cache;
  }

  protected final @Nullable OverlapCheck overlaps() {
    return overlaps;
  }

  public void attachRefcountTable(EntryTable table) {
    this.refcountTable = table;
  }

  public void attachL1(EntryTable table) {
    this.l1 = table;
  }

  /// Sets what is asked before anything is written.
  public void attachGuards(ImageDamage imageDamage, OverlapCheck overlapCheck) {
    this.damage = imageDamage;
    this.overlaps = overlapCheck;
  }

  /// Sets whether counts may lag behind.
  public void attachLazyCounts(BooleanSupplier lagging) {
    this.lag = lagging;
  }

  protected final EntryTable l1() {
    return l1;
  }

  protected final EntryTable refcountTable() {
    return refcountTable;
  }

  /// Sets what takes out, at each seal, the things that wait until that epoch is durable.
  public void attachRelease(Supplier<Outcome> release) {
    this.release = release;
  }

  /// Sets what is told, under the layer's exclusive lock, that all counts of an epoch are durable.
  public void attachAhead(Runnable committed) {
    this.countsDurable = committed;
  }

  /// Sets what is flushed ahead of the image in the first barrier of an epoch.
  public void attachData(Flushable flush) {
    this.dataFlush = flush;
  }

  /// Says that the table at this host offset is new: nothing on disk refers to it until the next
  /// commit writes references, so that its entries may be written before the barrier.
  public void addUnreferencedTable(long tableOffset) {
    unreferencedTables.add(tableOffset);
  }

  /// The stage in which entries of this table may reach the disk.
  public WriteStage stageOf(long tableOffset) {
    return unreferencedTables.contains(tableOffset)
        ? WriteStage.BEFORE_REFERENCES
        : WriteStage.REFERENCES;
  }

  /// The guest's flush, where [#needsLock()] is true.
  public void flush() throws IOException {
    commit();
  }

  /// True if an epoch cannot be written beside other changes: each write is looked at first.
  public boolean needsLock() {
    return overlaps != null && overlaps.anyDisputed();
  }

  /// Says that a reference of this epoch leads to data that must be durable before it.
  public void keepOrder() {
    inOrder = true;
  }

  /// Ends the epoch: after it, every change made before is durable.
  public void commit() throws IOException {
    writeNow(seal());
  }

  public final RedoWriter redo() {
    return redo;
  }

  /// Commits the changes that the redo log lacks. Called before the exclusive lock is released.
  public final void closeGap() throws IOException {
    if (redo.hasGap()) {
      try {
        commit();
      } catch (IOException e) {
        redo.gapNotCommitted(e);
        throw e;
      }
    }
  }

  /// Says that all counts are durable, where they were written without an epoch.
  protected final void committed() {
    countsDurable.run();
  }

  /// Takes everything out that has changed. The caller writes it and then says so to [#end].
  public Epoch seal() throws IOException {
    return seal(true);
  }

  /// What was taken out when this breaks off, for want of memory, is in no epoch: no later flush
  /// may succeed.
  private Epoch seal(boolean references) throws IOException {
    if (underWay != null) {
      underWay.await();
      end(underWay);
    }
    requireIntact();
    try {
      underWay = take(references);
      return underWay;
    } catch (RuntimeException | Error e) {
      breakOff("flush", new IOException(e));
      throw e;
    }
  }

  private Epoch take(boolean references) {
    boolean counts = !references || !countsLag();
    boolean ordered = inOrder || !counts || !unreferencedTables.isEmpty();
    Epoch epoch =
        new Epoch(storage, this, ordered, references ? redo.seal(release.get()) : _ -> {});
    epoch.before.addAll(cache.seal(WriteStage.BEFORE_REFERENCES, counts));
    if (counts) {
      epoch.refcountTable.addAll(refcountTable.seal());
    }
    if (references) {
      epoch.tables.addAll(cache.seal(WriteStage.REFERENCES, true));
      epoch.l1.addAll(l1.seal());
      inOrder = false;
      // From now on any of them may be referred to, also if a write fails.
      unreferencedTables.clear();
    }
    return epoch;
  }

  private void writeNow(Epoch epoch) throws IOException {
    try {
      epoch.write();
    } finally {
      end(epoch);
    }
  }

  /// Says that an epoch is written, or that this has failed. Does nothing where another caller
  /// could not wait and has said so.
  public void end(Epoch epoch) {
    if (underWay == epoch) {
      underWay = null;
      cache.unseal();
      if (epoch.end()) {
        countsDurable.run();
      } else {
        inOrder = true;
      }
    }
  }

  /// As [#commit], where references change in nothing but their COPIED flags.
  public void commitFlags() throws IOException {
    commit();
  }

  /// True if refcounts stay behind in this epoch.
  protected final boolean countsLag() {
    return lag.getAsBoolean();
  }

  /// As [#commit], with every count, whatever may lag behind.
  public void settle() throws IOException {
    commit();
    if (countsLag()) {
      commitCounts();
    }
  }

  /// As [#commit], with every count, before the image is closed: no change is taken after it. Where
  /// references cannot be written the counts are all the same: clusters leak then, at worst. If
  /// neither can, the second failure is with the first.
  public void finish() throws IOException {
    try {
      if (overlaps != null) {
        overlaps.requireNoneRefused();
      }
      commitLast();
      if (damage == null || !damage.dead()) {
        commitCounts();
      }
    } finally {
      closed = true;
    }
  }

  /// Takes no change any more. Everything is durable.
  public void stop() {
    closed = true;
  }

  private void commitLast() throws IOException {
    try {
      commitReferences();
    } catch (IOException e) {
      try {
        commitCounts();
      } catch (IOException again) {
        e.addSuppressed(again);
      }
      throw e;
    }
  }

  /// Before the image is closed: no entry that waits refers to anything new after it.
  protected void commitReferences() throws IOException {
    commit();
  }

  /// Steps 1 and 2 alone: data, counts and unreferenced tables are durable after it. Any change of
  /// a reference outside the tables (a header field) may follow.
  public void commitCounts() throws IOException {
    writeNow(seal(false));
  }

  /// As [#commitCounts], for tables that the header names next.
  public void commitTables() throws IOException {
    commitCounts();
  }

  /// Asked before these changed pieces of L2 tables and refcount blocks are written.
  void requireUndisputed(Iterable<SealedWrite> writes) throws IOException {
    if (overlaps != null && overlaps.anyDisputed()) {
      for (SealedWrite write : writes) {
        overlaps.requireUndisputed(write.position(), write.bytes().remaining());
      }
    }
  }

  protected final void requireL1Undisputed() throws IOException {
    if (overlaps != null) {
      overlaps.requireL1Undisputed(l1);
    }
  }

  /// True if a commit would write something, and not only make written data durable, or would wait.
  public boolean hasChanges() {
    return underWay != null || cache.dirtyBlocks() > 0 || l1.dirty() || refcountTable.dirty();
  }

  /// As [#barrier], for guest data in another file too.
  public void dataBarrier() throws IOException {
    requireIntact();
    try {
      dataFlush.flush();
    } catch (IOException e) {
      redo.flushFailed();
      broken = e;
      throw e;
    }
    barrier();
  }

  /// Everything written to the image before is durable after; nothing written later can overtake
  /// it.
  public void barrier() throws IOException {
    requireIntact();
    try {
      storage.flush();
    } catch (IOException e) {
      if (storage.keepsUnflushed()) {
        // What was written is no more durable than before, and must be before a reference to it.
        inOrder = true;
      } else {
        redo.flushFailed();
        broken = e;
      }
      throw e;
    }
  }

  /// Refuses all further changes: an operation broke off where it can neither go on nor back.
  public void breakOff(IOException cause) {
    breakOff("operation on snapshots or bitmaps", cause);
  }

  /// Refuses all further changes: nobody can tell what is on disk.
  ///
  /// @param where what has failed
  public void breakOff(String where, IOException cause) {
    if (broken == null) {
      brokenIn = where;
      broken = cause;
    }
  }

  /// True if all further changes are refused.
  public boolean brokenOff() {
    return broken != null;
  }

  /// Refuses to go on after a failed flush, an operation that broke off, or the close.
  public void requireIntact() throws IOException {
    if (closed) {
      // What came now would stay in memory.
      throw new ClosedChannelException();
    }
    if (damage != null) {
      damage.requireAlive();
    }
    if (broken == null) {
      return;
    }
    String text =
        "%s: an earlier %s failed, so what is on disk is unknown; close the image and open it again"
            .formatted(storage.name(), brokenIn);
    throw broken instanceof ImageException
        ? new CorruptImageException(text, broken)
        : new IOException(text, broken);
  }
}
