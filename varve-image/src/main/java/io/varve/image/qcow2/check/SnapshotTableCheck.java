// SPDX-License-Identifier: Apache-2.0
package io.varve.image.qcow2.check;

import io.varve.image.qcow2.check.Finding.Kind;
import io.varve.image.qcow2.format.Header;
import io.varve.image.qcow2.format.Limits;
import io.varve.image.qcow2.format.Qcow2FormatException;
import io.varve.image.qcow2.format.SnapshotEntry;
import io.varve.image.qcow2.format.SnapshotSalvage;
import io.varve.image.qcow2.format.SnapshotTable;
import java.io.IOException;
import org.jspecify.annotations.Nullable;

/// Reads and validates the snapshot table. Its errors are counted separately until the refcounts
/// are correct, because only then can a repaired table be allocated; see [#repairTable].
final class SnapshotTableCheck {
  private final CheckedImage image;
  private final Tally tally;
  private final CheckOptions options;
  private SnapshotTable.@Nullable Loaded table;
  private int corruptions;

  SnapshotTableCheck(CheckedImage image, Tally tally, CheckOptions options) {
    this.image = image;
    this.tally = tally;
    this.options = options;
  }

  /// Returns the table for the rest of the pass, or null if it is unreadable.
  SnapshotTable.@Nullable Loaded read() throws IOException {
    long count = image.header().snapshotCount() & 0xffff_ffffL;
    if (count > Limits.MAX_SNAPSHOTS && !mayDiscard()) {
      tally.incomplete();
      tally.namedError(
          "ERROR snapshot table too large\nYou can force-remove all "
              + (count - Limits.MAX_SNAPSHOTS)
              + " overhanging snapshots with qemu-img check -r all");
      return null;
    }
    if (!isOffsetValid()) {
      tally.incomplete();
      tally.namedError("ERROR snapshot table offset invalid");
      return null;
    }
    try {
      SnapshotTable.Loaded loaded = load();
      if (image.header().version() >= 3) {
        reportIncomplete(loaded);
      }
      long end = image.header().snapshotsOffset() + loaded.length();
      if (loaded.length() > 0 && end > image.fileLength()) {
        tally.incomplete();
      }
      table = loaded;
      return loaded;
    } catch (Qcow2FormatException e) {
      // The snapshots' references are unknown, so all their clusters would appear to be leaked.
      tally.incomplete();
      tally.namedError("ERROR failed to read the snapshot table: " + e.what());
      return null;
    }
  }

  /// A careful repair never discards a snapshot, however many there are.
  private boolean mayDiscard() {
    return options.fixesErrors() && !options.careful();
  }

  boolean isOffsetValid() {
    long offset = image.header().snapshotsOffset();
    long most = Limits.MAX_SNAPSHOTS * (long) SnapshotEntry.FIXED_LENGTH;
    return offset >= 0
        && offset <= Long.MAX_VALUE - most
        && image.geometry().isClusterAligned(offset);
  }

  /// As in QEMU, a table beyond the end of the file reads as zeros, and counts as corruption.
  private SnapshotTable.Loaded load() throws IOException {
    Header header = image.header();
    if (!mayDiscard()) {
      return SnapshotTable.load(image.storage()::read, header, Long.MAX_VALUE);
    }
    SnapshotSalvage salvage =
        SnapshotSalvage.read(image.storage()::read, header, line -> tally.say(Kind.REPAIR, line));
    corruptions += salvage.discarded();
    return salvage.table();
  }

  private void reportIncomplete(SnapshotTable.Loaded loaded) {
    boolean fix = options.fixesErrors();
    for (int i = 0; i < loaded.entries().size(); i++) {
      if (loaded.entries().get(i).diskSize() < 0) {
        corruptions++;
        tally.say(
            fix ? Kind.REPAIR : Kind.CORRUPTION,
            (fix ? "Repairing" : "ERROR") + " snapshot table entry " + i + " is incomplete");
      }
    }
  }

  /// Rewrites a damaged table if the options request error repair, and counts its errors as fixed
  /// or remaining. The refcounts must be correct.
  void repairTable() throws IOException {
    // A careful repair allocates nothing if clusters may have undiscovered references.
    boolean mayAllocate = !options.careful() || !tally.isIncomplete();
    if (table == null || corruptions == 0 || !options.fixesErrors() || !mayAllocate) {
      tally.corruptions(corruptions);
      return;
    }
    new SnapshotTableWriter(image, tally).replace(table);
    tally.repaired(corruptions, 0);
  }
}
