// SPDX-License-Identifier: Apache-2.0
package io.varve.backup.restic;

import java.security.SecureRandom;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;

/// The places of selected blobs, in about 60 bytes for each. A blob may be in several packs.
/// Thread-safe.
public final class BlobIndex implements KnownBlobs {
  /// The free memory is checked when it grows beyond this many entries.
  private static final int CHECKED = 1 << 17;

  private static final int FIELDS = 5;
  private static final int NEXT = 4;

  private final List<Id> packs = new ArrayList<>();
  private long[] ids = new long[4 * 1024];

  /// For each blob: twice its pack's number plus 1 for a tree, offset, length, plain length, and
  /// the next entry of its slot.
  private int[] fields = new int[FIELDS * 1024];

  /// The newest entry of each hash chain. An entry is 1 plus the number of a blob, or 0 for none.
  private int[] slots = new int[4096];

  private final long seed = new SecureRandom().nextLong();

  private int count;

  synchronized int size() {
    return count;
  }

  @Override
  public synchronized void add(Blob blob) {
    if (FIELDS * count == fields.length) {
      if (count >= CHECKED) {
        FreeMemory.require(count, 90L * count);
      }
      ids = Arrays.copyOf(ids, 4 * (count + count / 2));
      fields = Arrays.copyOf(fields, FIELDS * (count + count / 2));
    }
    if (packs.isEmpty() || !packs.getLast().equals(blob.pack())) {
      packs.add(blob.pack());
    }
    blob.id().storeAt(ids, count);
    fields[FIELDS * count] = 2 * (packs.size() - 1) + (blob.tree() ? 1 : 0);
    fields[FIELDS * count + 1] = (int) blob.offset();
    fields[FIELDS * count + 2] = blob.length();
    fields[FIELDS * count + 3] = blob.plainLength();
    if (count >= slots.length) {
      slots = new int[2 * slots.length];
      for (int i = 0; i < count; i++) {
        link(i);
      }
    }
    link(count++);
  }

  private void link(int number) {
    int slot = slot(Id.at(ids, number));
    fields[FIELDS * number + NEXT] = slots[slot];
    slots[slot] = number + 1;
  }

  private int slot(Id id) {
    return id.hash(seed) & (slots.length - 1);
  }

  /// All places of a blob, in the order in which they were added.
  public synchronized List<Blob> find(Id id, boolean tree) {
    List<Blob> found = new ArrayList<>(1);
    for (int entry = slots[slot(id)]; entry != 0; entry = fields[FIELDS * (entry - 1) + NEXT]) {
      int at = FIELDS * (entry - 1);
      if (matches(entry, id, tree)) {
        found.add(
            new Blob(
                id,
                tree,
                packs.get(fields[at] / 2),
                Integer.toUnsignedLong(fields[at + 1]),
                fields[at + 2],
                fields[at + 3]));
      }
    }
    return found.reversed();
  }

  private boolean matches(int entry, Id id, boolean tree) {
    return id.isAt(ids, entry - 1) && ((fields[FIELDS * (entry - 1)] & 1) == 1) == tree;
  }

  @Override
  public boolean contains(Id id, boolean tree) {
    return !find(id, tree).isEmpty();
  }
}
