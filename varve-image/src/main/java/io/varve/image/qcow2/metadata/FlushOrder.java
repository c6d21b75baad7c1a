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
/// belongs to the next. Writing it needs no lock:
///
/// ```
/// 1. guest data (already written when it was handed in),
///    increased refcounts, tables that nothing on disk refers to yet
///    ---- barrier ----
/// 2. refcount table, if it gained a block                          (rare)
///    ---- barrier ----
/// 3. references: entries of live L2 tables, L1 entries
///    ---- barrier ----
/// 4. clusters whose last reference went in 3: refcounts lowered, punched out
///    (the lowered counts are part of the next epoch's step 1)
/// ```
///
/// So a count is durable before a reference needs it, a reference is gone durably before a count
/// falls, and data that was durable elsewhere is durable before an index points to it. A crash
/// between any two writes leaves leaked clusters at worst.
///
/// **One barrier instead of two.** The first barrier is omitted if all refcounts are already
/// durable, no table is new, and the new references point only to this epoch's guest writes in
/// previously zero clusters (that is, [#keepOrder()] was not called). It would then protect no
/// flushed data. After a crash, such a cluster may read as zeros. (spec: "Reference count
/// handling"; docs/internals/flush-order.md.)
///
/// **Lazy refcounts.** With these (spec: "lazy refcounts"), an epoch omits the refcounts.
/// [#settle()] writes them, and the image is marked dirty until then.
///
/// **Failure.** After a failed write, such as on a full disk, `commit` can be retried. Any of the
/// epoch's references may already be on disk, so the retry uses both barriers. After a failed
/// *flush*, the kernel may have dropped accepted writes. The on-disk state is then unknown, and the
/// layer refuses all changes until it is reopened. A flush can be retried only if
/// [Storage#keepsUnflushed()] is true.
///
/// **A killed process.** [RedoWriter] keeps the changes of unwritten epochs recoverable.
///
/// **Threads.** Only under the layer's exclusive lock; [#barrier()] from any thread. Only one epoch
/// is written at a time. The next epoch waits for it, as does any change that needs earlier ones to
/// be durable.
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
  private @Nullable Epoch inFlight;
  private volatile @Nullable IOException broken;
  private volatile String brokenIn = "flush";
  private volatile boolean closed;

  /// Is notified once of an epoch's result. After a failure, its pending work carries over to the
  /// next epoch.
  @FunctionalInterface
  public interface Outcome {
    /// Called as soon as the epoch is durable, before [#ended]. Needs no lock.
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

  /// Sets the checks that run before each write.
  public void attachGuards(ImageDamage imageDamage, OverlapCheck overlapCheck) {
    this.damage = imageDamage;
    this.overlaps = overlapCheck;
  }

  /// Sets the test for whether refcounts are currently lazy.
  public void attachLazyCounts(BooleanSupplier lagging) {
    this.lag = lagging;
  }

  protected final EntryTable l1() {
    return l1;
  }

  protected final EntryTable refcountTable() {
    return refcountTable;
  }

  /// Sets the callback that, at each seal, collects the work that must wait until that epoch is
  /// durable.
  public void attachRelease(Supplier<Outcome> release) {
    this.release = release;
  }

  /// Sets the callback that runs, under the layer's exclusive lock, once an epoch's refcounts are
  /// durable.
  public void attachAhead(Runnable committed) {
    this.countsDurable = committed;
  }

  /// Sets what is flushed ahead of the image in the first barrier of an epoch.
  public void attachData(Flushable flush) {
    this.dataFlush = flush;
  }

  /// Marks the table at this host offset as new: nothing on disk refers to it until the next commit
  /// writes references, so that its entries may be written before the barrier.
  public void addUnreferencedTable(long tableOffset) {
    unreferencedTables.add(tableOffset);
  }

  /// The stage in which entries of this table may reach the disk.
  public WriteStage stageOf(long tableOffset) {
    return unreferencedTables.contains(tableOffset)
        ? WriteStage.BEFORE_REFERENCES
        : WriteStage.REFERENCES;
  }

  /// Handles a guest flush if [#needsLock()] is true.
  public void flush() throws IOException {
    commit();
  }

  /// True if epochs must be written under the lock, because each write needs an overlap check.
  public boolean needsLock() {
    return overlaps != null && overlaps.anyDisputed();
  }

  /// Requires this epoch's data to be durable before its references are written.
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

  /// Reports that all refcounts are durable, for subclasses that write them without an epoch.
  protected final void committed() {
    countsDurable.run();
  }

  /// Collects all changes into an epoch. The caller writes it, and then calls [#end].
  public Epoch seal() throws IOException {
    return seal(true);
  }

  /// If sealing fails partway, for example for lack of memory, the changes already collected are in
  /// no epoch, so all later flushes must fail.
  private Epoch seal(boolean references) throws IOException {
    if (inFlight != null) {
      inFlight.await();
      end(inFlight);
    }
    requireIntact();
    try {
      inFlight = take(references);
      return inFlight;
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

  /// Completes an epoch after its write has succeeded or failed. Does nothing if another thread has
  /// already completed it.
  public void end(Epoch epoch) {
    if (inFlight == epoch) {
      inFlight = null;
      cache.unseal();
      if (epoch.end()) {
        countsDurable.run();
      } else {
        inOrder = true;
      }
    }
  }

  /// Like [#commit], for changes that affect only COPIED flags.
  public void commitFlags() throws IOException {
    commit();
  }

  /// True if this epoch omits lazy refcounts.
  protected final boolean countsLag() {
    return lag.getAsBoolean();
  }

  /// Like [#commit], and also writes lazy refcounts.
  public void settle() throws IOException {
    commit();
    if (countsLag()) {
      commitCounts();
    }
  }

  /// Commits everything, including lazy refcounts, before the image is closed, and refuses later
  /// changes. If the references cannot be written, the refcounts still are, so clusters leak at
  /// worst. A second failure is added to the first as suppressed.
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

  /// Refuses further changes. Everything must already be durable.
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

  /// Writes all pending references before the image is closed.
  protected void commitReferences() throws IOException {
    commit();
  }

  /// Steps 1 and 2 alone: data, counts and unreferenced tables are durable after it. Any change of
  /// a reference outside the tables (a header field) may follow.
  public void commitCounts() throws IOException {
    writeNow(seal(false));
  }

  /// Like [#commitCounts], for tables that the next header write will refer to.
  public void commitTables() throws IOException {
    commitCounts();
  }

  /// Runs the overlap check for these pending writes to L2 tables and refcount blocks.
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

  /// True if metadata is dirty or an epoch is being written, so that a commit would do more than
  /// flush data.
  public boolean hasChanges() {
    return inFlight != null || cache.dirtyBlocks() > 0 || l1.dirty() || refcountTable.dirty();
  }

  /// Like [#barrier], and first flushes the external data file.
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
        // The written data is still not durable, so the retry must flush it before any reference to
        // it.
        inOrder = true;
      } else {
        redo.flushFailed();
        broken = e;
      }
      throw e;
    }
  }

  /// Refuses all further changes, because an operation can be neither completed nor rolled back.
  public void breakOff(IOException cause) {
    breakOff("operation on snapshots or bitmaps", cause);
  }

  /// Refuses all further changes: the on-disk state is unknown.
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

  /// Throws after a failed flush, an aborted operation, or the close.
  public void requireIntact() throws IOException {
    if (closed) {
      // A later change would never be written.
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
