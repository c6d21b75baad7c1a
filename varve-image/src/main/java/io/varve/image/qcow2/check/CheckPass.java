// SPDX-License-Identifier: Apache-2.0
package io.varve.image.qcow2.check;

import io.varve.image.UnreplayedWritesException;
import io.varve.image.qcow2.check.Finding.Kind;
import io.varve.image.qcow2.format.FeatureBits;
import io.varve.image.qcow2.format.Header;
import io.varve.image.qcow2.format.LuksExtension;
import io.varve.image.qcow2.format.RedoExtension;
import io.varve.image.qcow2.format.SnapshotTable;
import io.varve.image.storage.Storage;
import java.io.IOException;
import java.nio.ByteBuffer;
import org.jspecify.annotations.Nullable;

/// One pass over an image: checks, and repairs what the options ask for, in steps that are each
/// flushed before the next begins.
///
/// 1. L2 entries that can be dropped without loss.
/// 2. Refcounts; or, if the structure itself is damaged, a new one is written elsewhere and
///    activated by one write to the header.
/// 3. COPIED bits are set to match the refcounts.
/// 4. The snapshot table, whose rewrite needs to allocate clusters.
/// 5. If nothing else is wrong, the dirty and the corrupt bit.
///
/// Every step is idempotent, so an interrupted repair can simply be run again.
final class CheckPass {
  private static final String IO_ERROR = "Input/output error";

  private final CheckedImage image;
  private final CheckOptions options;
  private final Tally tally;
  private References references;
  private Refcounts refcounts;
  private TreeWalk tree;
  private RefcountCheck check;
  private boolean countsChanged;

  private CheckPass(CheckedImage image, CheckOptions options) throws IOException {
    this.image = image;
    this.options = options;
    this.tally = new Tally(options.hearer());
    this.refcounts = Refcounts.load(image);
    this.references = new References(image, tally);
    this.tree = new TreeWalk(image, tally, references, refcounts, options);
    this.check = new RefcountCheck(image, tally, references, refcounts, options);
  }

  static CheckReport run(Storage storage, CheckOptions options) throws IOException {
    CheckedImage image = CheckedImage.open(storage);
    if (options.repair() != null && RedoExtension.pendingIn(image.area()).isPresent()) {
      // Their clusters look leaked.
      throw new UnreplayedWritesException(
          storage.name() + " may have unflushed writes in a redo log. Replay it before a repair");
    }
    return new CheckPass(image, options).run(true);
  }

  static CheckReport runAfterCrash(Storage storage) throws IOException {
    CheckedImage image = CheckedImage.open(storage);
    return new CheckPass(image, CheckOptions.look()).run(!image.header().dirty());
  }

  /// @param withRefcounts false to check only the tables
  private CheckReport run(boolean withRefcounts) throws IOException {
    SnapshotTableCheck snapshotTable = new SnapshotTableCheck(image, tally, options);
    SnapshotTable.Loaded snapshots = snapshotTable.read();
    if (snapshots == null) {
      return report(snapshotTable.isOffsetValid() ? "File too large" : "Invalid argument");
    }
    String failure = count(snapshots, options.fixesErrors());
    if (failure == null && withRefcounts) {
      failure = compare(snapshots);
    }
    if (failure == null && !withRefcounts && tally.sound()) {
      new OverlapCheck(image, tally, references).run();
    }
    if (failure != null || !withRefcounts) {
      return report(failure);
    }
    checkCopied();
    if (options.fixesLeaks() && options.careful() && tally.sound() && !tally.isIncomplete()) {
      check.clearBeyondEnd();
    }
    snapshotTable.repairTable();
    if (options.repair() != null && tally.sound()) {
      clearBits(FeatureBits.DIRTY | FeatureBits.CORRUPT);
    } else if (options.fixesErrors() && !options.careful() && tally.counts().errors() == 0) {
      // Other damage remains, but the refcounts are now correct, so the dirty bit no longer
      // applies.
      clearBits(FeatureBits.DIRTY);
    }
    return report(null);
  }

  private CheckReport report(@Nullable String failure) {
    long totalClusters = image.geometry().clustersFor(image.header().size() & -512L);
    return tally.report(totalClusters, check.imageEnd(), failure);
  }

  /// Counts all references.
  ///
  /// @return why the pass was aborted, or null
  private @Nullable String count(SnapshotTable.Loaded snapshots, boolean fix) throws IOException {
    references.add(0, image.clusterSize(), 1);
    if (image.header().externalDataFile() && !snapshots.entries().isEmpty()) {
      tally.corruption(
          "ERROR " + snapshots.entries().size() + " snapshots in image with data file");
    }
    tree.walk(snapshots.entries());
    references.add(image.header().snapshotsOffset(), snapshots.length(), 1);
    check.countTable();
    countLuks();
    if (!new BitmapWalk(image, tally, references).walk()) {
      if (!options.careful()) {
        return "Invalid argument";
      }
      tally.error("the bitmaps cannot be followed");
    }
    check.countBlocks(fix);
    return null;
  }

  private void countLuks() {
    LuksExtension luks = image.luks();
    if (luks != null) {
      references.add(luks.offset(), luks.length(), 1);
    }
  }

  private @Nullable String compare(SnapshotTable.Loaded snapshots) throws IOException {
    Tally.Counts before = tally.counts();
    check.compare(false, false);
    Tally.Counts found = tally.counts();
    if (options.repair() == null) {
      return null;
    }
    if (check.needsRebuild()) {
      if (!options.fixesErrors()) {
        tally.say(Kind.ERROR, "ERROR need to rebuild refcount structures");
        return options.careful() ? null : IO_ERROR;
      }
      return rebuild(snapshots, found);
    }
    if (found.corruptions() > 0 || found.leaks() > 0) {
      tally.setCounts(before);
      countsChanged = true;
      boolean mayLower = !options.careful() || !tally.isIncomplete();
      check.compare(mayLower, options.fixesErrors());
    }
    return null;
  }

  private @Nullable String rebuild(SnapshotTable.Loaded snapshots, Tally.Counts found)
      throws IOException {
    tally.say(Kind.REPAIR, "Rebuilding refcount structure");
    boolean incomplete = tally.isIncomplete();
    new RefcountRebuild(image, references, refcounts, options, incomplete).run();
    countsChanged = true;
    image.reload();
    refcounts = Refcounts.load(image);
    references = new References(image, tally);
    tree = new TreeWalk(image, tally, references, refcounts, options);
    check = new RefcountCheck(image, tally, references, refcounts, options);
    tally.setCounts(
        new Tally.Counts(0, 0, found.errors(), found.corruptionsFixed(), found.leaksFixed()));
    tally.forgetGuestClusters();
    String failure = count(snapshots, false);
    if (failure != null) {
      return failure;
    }
    Tally.Counts now = tally.counts();
    // The rebuild itself has leaked the old structure, so free it without reporting that as damage.
    check.compare(!options.careful() || !incomplete, false);
    if (check.needsRebuild()) {
      tally.say(Kind.ERROR, "ERROR rebuilt refcount structure is still broken");
    }
    tally.setCounts(now);
    tally.repaired(
        Math.max(0, found.corruptions() - now.corruptions()),
        Math.max(0, found.leaks() - now.leaks()));
    return null;
  }

  /// A repair of only leaks also fixes the COPIED bits, provided that the refcounts are correct.
  /// Refcounts that are too low would produce wrong bits.
  private void checkCopied() throws IOException {
    Tally.Counts counts = tally.counts();
    boolean repair =
        options.fixesErrors()
            || (options.fixesLeaks()
                && counts.errors() == 0
                && counts.corruptions() == 0
                && counts.leaks() == 0);
    if (countsChanged) {
      image.reload();
      refcounts = Refcounts.load(image);
    }
    boolean all = countsChanged;
    new CopiedCheck(
            image,
            tally,
            refcounts,
            repair,
            options.careful(),
            cluster -> all || tree.copiedWrong(cluster))
        .run();
  }

  private void clearBits(long gone) throws IOException {
    long bits = image.header().incompatible();
    long cleared = bits & ~gone;
    if (image.header().version() >= 3 && cleared != bits) {
      image.storage().flush();
      image.storage().write(Header.INCOMPATIBLE_AT, ByteBuffer.allocate(8).putLong(cleared).flip());
      image.storage().flush();
    }
  }
}
