// SPDX-License-Identifier: Apache-2.0
package io.varve.vhost;

import io.varve.ffi.ipc.SharedMemory;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.List;
import org.jspecify.annotations.Nullable;

/// One queue's requests in flight, in the layout that the vhost-user specification suggests. The
/// process may be killed between any two stores, so each step is ordered after the one before it.
final class InflightLog {
  private static final int HEADER_BYTES = 16;
  private static final int VERSION = 8;
  private static final int ENTRY_COUNT = 10;
  private static final int LAST_COMPLETED = 12;
  private static final int USED_INDEX = 14;

  // An entry for each descriptor that can be the head of a chain.
  private static final int ENTRY_BYTES = 16;
  private static final int IN_FLIGHT = 0;
  private static final int NEXT = 6;
  private static final int SEQUENCE = 8;

  private final SharedMemory bytes;
  private final int size;
  private long sequence;

  InflightLog(SharedMemory bytes, int size) {
    this.bytes = bytes;
    this.size = size;
  }

  static long bytes(int queueSize) {
    return HEADER_BYTES + (long) ENTRY_BYTES * queueSize;
  }

  private static long entry(int head) {
    return bytes(head);
  }

  /// Returns the heads that were taken but not published, oldest first, or null if no back end has
  /// used this log before.
  @Nullable List<Integer> recover(int usedIndex) throws BrokenRingException {
    if (bytes.getUnsignedShort(VERSION) == 0) {
      bytes.putShort(ENTRY_COUNT, size);
      bytes.putShort(USED_INDEX, usedIndex);
      bytes.putShortRelease(VERSION, 1);
      return null;
    }
    int unrecorded = (usedIndex - bytes.getUnsignedShort(USED_INDEX)) & SplitRing.INDEX_MASK;
    if (unrecorded > size) {
      throw new BrokenRingException("the inflight area does not match the used ring");
    }
    published(unrecorded, usedIndex);
    // Each value is read once, since the front end could change it during the sort.
    record Entry(int head, long sequence) {}
    List<Entry> entries = new ArrayList<>();
    for (int head = 0; head < size; head++) {
      if (bytes.getUnsignedByte(entry(head) + IN_FLIGHT) != 0) {
        entries.add(new Entry(head, bytes.getLong(entry(head) + SEQUENCE)));
      }
    }
    entries.sort(Comparator.comparingLong(Entry::sequence));
    sequence = entries.isEmpty() ? 0 : entries.getLast().sequence + 1;
    return entries.stream().map(Entry::head).toList();
  }

  /// Called when a request is taken from the available ring.
  void taken(int head) {
    bytes.putLong(entry(head) + SEQUENCE, sequence++);
    bytes.putShortRelease(entry(head) + IN_FLIGHT, 1);
  }

  /// Called when a request is entered in the used ring, before the index is published.
  void completed(int head) {
    bytes.putShort(entry(head) + NEXT, bytes.getUnsignedShort(LAST_COMPLETED));
    bytes.putShortRelease(LAST_COMPLETED, head);
  }

  /// Called after the used index has advanced by the last `count` completed requests.
  void published(int count, int usedIndex) throws BrokenRingException {
    int head = bytes.getUnsignedShort(LAST_COMPLETED);
    for (int i = 0; i < count; i++) {
      if (head >= size) {
        throw new BrokenRingException("the inflight area is damaged");
      }
      bytes.putShortRelease(entry(head) + IN_FLIGHT, 0);
      head = bytes.getUnsignedShort(entry(head) + NEXT);
    }
    bytes.putShortRelease(USED_INDEX, usedIndex);
  }
}
