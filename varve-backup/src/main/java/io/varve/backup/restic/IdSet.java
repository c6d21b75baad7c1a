// SPDX-License-Identifier: Apache-2.0
package io.varve.backup.restic;

import java.security.SecureRandom;
import java.util.ArrayList;
import java.util.List;

/// A set of ids in about 40 bytes for each. They are numbered in the order in which they were
/// added. It grows by pages, so it never needs its memory twice. Thread-safe.
public final class IdSet {
  private static final int PAGE = 4096;

  /// The free memory is checked each time that this many ids were added.
  private static final int CHECK_INTERVAL = 1 << 17;

  private final long seed = new SecureRandom().nextLong();
  private final List<long[]> ids = new ArrayList<>();

  /// For each id, the next entry of its slot. An entry is 1 plus the number of an id, or 0 for
  /// none.
  private final List<int[]> next = new ArrayList<>();

  private int[] slots = new int[256];
  private int size;

  /// Returns false if it was already there.
  ///
  /// @throws io.varve.engine.RefusedException if the host has too little memory
  public synchronized boolean add(Id id) {
    if (numberOf(id) >= 0) {
      return false;
    }
    if (size > 0 && size % CHECK_INTERVAL == 0) {
      FreeMemory.require(size, size == 2 * slots.length ? 8L * slots.length : 0);
    }
    if (size % PAGE == 0) {
      ids.add(new long[4 * PAGE]);
      next.add(new int[PAGE]);
    }
    if (size == 2 * slots.length) {
      slots = new int[2 * slots.length];
      for (int number = 0; number < size; number++) {
        link(Id.at(ids.get(number / PAGE), number % PAGE), number);
      }
    }
    id.storeAt(ids.getLast(), size % PAGE);
    link(id, size++);
    return true;
  }

  private void link(Id id, int number) {
    int slot = id.hash(seed) & (slots.length - 1);
    next.get(number / PAGE)[number % PAGE] = slots[slot];
    slots[slot] = number + 1;
  }

  /// Returns -1 if it is not in the set.
  public synchronized int numberOf(Id id) {
    int number = slots[id.hash(seed) & (slots.length - 1)] - 1;
    while (number >= 0 && !id.isAt(ids.get(number / PAGE), number % PAGE)) {
      number = next.get(number / PAGE)[number % PAGE] - 1;
    }
    return number;
  }

  public boolean contains(Id id) {
    return numberOf(id) >= 0;
  }

  public synchronized int size() {
    return size;
  }
}
