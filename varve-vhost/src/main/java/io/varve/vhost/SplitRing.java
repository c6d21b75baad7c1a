// SPDX-License-Identifier: Apache-2.0
package io.varve.vhost;

import io.varve.ffi.ipc.SharedMemory;
import java.lang.invoke.VarHandle;
import java.util.ArrayDeque;
import java.util.Arrays;
import java.util.Deque;
import java.util.List;
import org.jspecify.annotations.Nullable;

/// The device's side of a split virtqueue (virtio 1.2, section 2.7). The guest may change every
/// byte of it at any time. One thread uses it.
///
/// After a crash, QEMU restarts a ring at its used index. That is correct only if requests complete
/// in order, or if an [InflightLog] records which ones have not. Without one, this class therefore
/// holds a completion back until all earlier requests have completed. It does the same during a
/// migration, because QEMU does not migrate that log.
final class SplitRing {
  static final int MAX_SIZE = 1024;
  static final int INDEX_MASK = 0xffff;

  // Both rings: flags, index, entries, and the event index of the other ring.
  private static final int FLAGS = 0;
  private static final int INDEX = 2;
  private static final int ENTRIES = 4;
  private static final int USED_ENTRY_BYTES = 8;
  private static final int SUPPRESS = 1;

  private static final int IDLE = -1;
  private static final int RUNNING = -2;

  private final int size;
  private final boolean eventIndex;
  private final SharedMemory table;
  private final SharedMemory available;
  private final SharedMemory used;
  private final @Nullable DirtyLog usedLog;
  private final long usedInLog;
  private final @Nullable InflightLog inflight;

  /// For each head: [#IDLE], [#RUNNING], or the length of a completion that is held back.
  private final int[] state;

  /// The heads in flight in the order of their arrival, if they must complete in it.
  private final Deque<Integer> order = new ArrayDeque<>();

  private final boolean inOrder;

  private int nextAvailable;
  private int knownAvailable;
  private int nextUsed;
  private int publishedUsed;
  private int inFlight;

  SplitRing(Virtqueue.Settings settings) throws BrokenRingException {
    size = settings.size();
    if (size > MAX_SIZE || size < 1 || Integer.bitCount(size) != 1) {
      throw new BrokenRingException("invalid ring size " + Integer.toUnsignedString(size));
    }
    Virtqueue.Shared shared = settings.shared();
    RingAddresses addresses = settings.addresses();
    GuestMemory memory = shared.memory();
    eventIndex = shared.features().eventIndex();
    int trailer = eventIndex ? Short.BYTES : 0;
    table = memory.ringPart(addresses.table(), (long) DescriptorChain.BYTES * size, Long.BYTES);
    available = memory.ringPart(addresses.available(), availableEnd() + trailer, Short.BYTES);
    used = memory.ringPart(addresses.used(), usedEnd() + trailer, Integer.BYTES);
    usedLog = addresses.logged() ? shared.dirtyLog() : null;
    usedInLog = addresses.usedInLog();
    InflightArea area = shared.inflight();
    inflight = area == null ? null : area.log(settings.index(), size);
    inOrder = inflight == null || usedLog != null;
    state = new int[size];
    Arrays.fill(state, IDLE);
    nextAvailable = settings.base();
    knownAvailable = nextAvailable;
  }

  private long availableEnd() {
    return ENTRIES + (long) Short.BYTES * size;
  }

  private long usedEnd() {
    return ENTRIES + (long) USED_ENTRY_BYTES * size;
  }

  SharedMemory table() {
    return table;
  }

  /// Call this first. Returns the heads that an earlier run left in flight, to be served again.
  List<Integer> recover() throws BrokenRingException {
    nextUsed = used.getUnsignedShortAcquire(INDEX);
    publishedUsed = nextUsed;
    // A killed predecessor may have written to the ring without logging it.
    logUsed(0, used.size());
    List<Integer> heads = inflight == null ? null : inflight.recover(nextUsed);
    if (heads == null) {
      return List.of();
    }
    heads.forEach(head -> state[head] = RUNNING);
    if (inOrder) {
      order.addAll(heads);
    }
    inFlight = heads.size();
    nextAvailable = (nextUsed + inFlight) & INDEX_MASK;
    knownAvailable = nextAvailable;
    return heads;
  }

  /// The base for the next run: requests that are still in flight count as not taken.
  int base() {
    return (nextAvailable - inFlight) & INDEX_MASK;
  }

  boolean hasAvailable() {
    if (knownAvailable == nextAvailable) {
      knownAvailable = available.getUnsignedShortAcquire(INDEX);
    }
    return knownAvailable != nextAvailable;
  }

  /// Returns the head of the next request, after [#hasAvailable] has returned true.
  int take() throws BrokenRingException {
    int count = (knownAvailable - nextAvailable) & INDEX_MASK;
    if (count > size) {
      throw new BrokenRingException(
          "%d requests are available in a ring of %d".formatted(count, size));
    }
    int head =
        available.getUnsignedShort(ENTRIES + (long) Short.BYTES * (nextAvailable & (size - 1)));
    if (head >= size || state[head] != IDLE) {
      throw new BrokenRingException(
          "descriptor %d is %s"
              .formatted(head, head >= size ? "outside the ring" : "in flight already"));
    }
    state[head] = RUNNING;
    inFlight++;
    nextAvailable = (nextAvailable + 1) & INDEX_MASK;
    if (inflight != null) {
      inflight.taken(head);
    }
    if (inOrder) {
      order.add(head);
    }
    return head;
  }

  /// Completes a request. The guest sees this after [#publish].
  ///
  /// @param written the number of bytes that were written to its buffers
  void complete(int head, int written) throws BrokenRingException {
    if (!inOrder) {
      addUsed(head, written);
      return;
    }
    state[head] = written;
    while (!order.isEmpty() && state[order.getFirst()] != RUNNING) {
      int oldest = order.removeFirst();
      addUsed(oldest, state[oldest]);
    }
  }

  private void addUsed(int head, int written) throws BrokenRingException {
    long entry = ENTRIES + (long) USED_ENTRY_BYTES * (nextUsed & (size - 1));
    used.putInt(entry, head);
    used.putInt(entry + Integer.BYTES, written);
    logUsed(entry, USED_ENTRY_BYTES);
    nextUsed = (nextUsed + 1) & INDEX_MASK;
    state[head] = IDLE;
    inFlight--;
    if (inflight != null) {
      inflight.completed(head);
    }
  }

  /// Shows the completed requests to the guest. Returns true if it wants an interrupt.
  boolean publish() throws BrokenRingException {
    int count = (nextUsed - publishedUsed) & INDEX_MASK;
    if (count == 0) {
      return false;
    }
    int before = publishedUsed;
    publishedUsed = nextUsed;
    putUsed(INDEX, nextUsed);
    if (inflight != null) {
      inflight.published(count, nextUsed);
    }
    // Otherwise both sides could miss each other's update, and the guest would wait forever.
    VarHandle.fullFence();
    return eventIndex
        ? ((available.getUnsignedShortAcquire(availableEnd()) - before) & INDEX_MASK) < count
        : (available.getUnsignedShortAcquire(FLAGS) & SUPPRESS) == 0;
  }

  /// Asks the guest for a kick at its next request. Check [#hasAvailable] before sleeping.
  void enableKicks() throws BrokenRingException {
    putUsed(eventIndex ? usedEnd() : FLAGS, eventIndex ? nextAvailable : 0);
    VarHandle.fullFence();
  }

  /// An event index needs no change: it has been passed.
  void disableKicks() throws BrokenRingException {
    if (!eventIndex) {
      putUsed(FLAGS, SUPPRESS);
    }
  }

  private void putUsed(long offset, int value) throws BrokenRingException {
    used.putShortRelease(offset, value);
    logUsed(offset, Short.BYTES);
  }

  private void logUsed(long offset, long length) throws BrokenRingException {
    if (usedLog != null) {
      usedLog.mark(usedInLog + offset, length);
    }
  }
}
