// SPDX-License-Identifier: Apache-2.0
package io.varve.testkit.vhost;

import static org.assertj.core.api.Assertions.assertThat;

import io.varve.ffi.ipc.EventFd;
import io.varve.ffi.ipc.SharedMemory;
import java.io.IOException;
import java.lang.invoke.VarHandle;
import java.nio.ByteBuffer;
import java.util.List;
import org.jspecify.annotations.Nullable;

/// The driver's side of a split virtqueue. It kicks only when asked to, and waits only for
/// interrupts, so that a lost notification fails a test.
public final class DriverRing implements AutoCloseable {
  public static final int SIZE = 128;
  public static final int NEXT = 1;
  public static final int WRITE = 2;
  public static final int INDIRECT = 4;

  /// The 16-bit indexes wrap within the first requests.
  static final int FIRST_INDEX = 0xfffd;

  private static final int AVAILABLE_BYTES = 6 + 2 * SIZE;
  private static final int USED_BYTES = 6 + 8 * SIZE;

  public final long tableAddress;
  public final long availableAddress;
  public final long usedAddress;
  public final EventFd kick = EventFd.create();
  public final EventFd call = EventFd.create();
  public final EventFd error = EventFd.create();

  private final GuestRam ram;
  private final boolean eventIndex;
  private final SharedMemory available;
  private final SharedMemory used;
  private int nextAvailable = FIRST_INDEX;
  private int nextUsed = FIRST_INDEX;

  /// An entry of the used ring.
  public record Used(int head, int length) {}

  DriverRing(GuestRam ram, boolean eventIndex) throws IOException {
    this.ram = ram;
    this.eventIndex = eventIndex;
    tableAddress = ram.allocate(16 * SIZE, 4096);
    availableAddress = ram.allocate(AVAILABLE_BYTES, 4096);
    usedAddress = ram.allocate(USED_BYTES, 4096);
    available = ram.at(availableAddress, AVAILABLE_BYTES);
    used = ram.at(usedAddress, USED_BYTES);
    available.putShort(2, FIRST_INDEX);
    used.putShort(2, FIRST_INDEX);
  }

  /// The payload of a `SET_VRING_ADDR`.
  public ByteBuffer addresses(int index, boolean logged) {
    return FrontEndSocket.longs(
        FrontEndSocket.pair(index, logged ? 1 : 0),
        GuestRam.frontEnd(tableAddress),
        GuestRam.frontEnd(usedAddress),
        GuestRam.frontEnd(availableAddress),
        usedAddress);
  }

  /// Writes entry `index` of the descriptor table at a guest address.
  public void describe(long table, int index, long address, int length, int flags, int next) {
    SharedMemory entry = ram.at(table + 16L * index, 16);
    entry.putLong(0, address);
    entry.putInt(8, length);
    entry.putShort(12, flags);
    entry.putShort(14, next);
  }

  /// Makes chains available together.
  public void offer(int... heads) {
    int before = nextAvailable;
    for (int head : heads) {
      available.putShort(4 + 2L * (nextAvailable++ % SIZE), head);
    }
    available.putShortRelease(2, nextAvailable);
    VarHandle.fullFence();
    if (eventIndex
        ? ((used.getUnsignedShortAcquire(4 + 8 * SIZE) - before) & 0xffff) < heads.length
        : (used.getUnsignedShortAcquire(0) & 1) == 0) {
      kick.signal();
    }
  }

  public int availableIndex() {
    return nextAvailable & 0xffff;
  }

  public int usedIndex() {
    return used.getUnsignedShortAcquire(2);
  }

  /// The next completion, or null.
  public @Nullable Used poll() {
    if (usedIndex() == (nextUsed & 0xffff)) {
      return null;
    }
    long entry = 4 + 8L * (nextUsed++ % SIZE);
    return new Used(used.getInt(entry), used.getInt(entry + 4));
  }

  public Used await() throws IOException {
    available.putShortRelease(4 + 2 * SIZE, nextUsed);
    VarHandle.fullFence();
    Used next = poll();
    for (; next == null; next = poll()) {
      assertThat(call.awaitReadable(FrontEndSocket.TIMEOUT)).as("an interrupt has come").isTrue();
      call.clear();
    }
    return next;
  }

  /// Waits until the back end has reported the ring as broken.
  public void awaitError() throws IOException {
    assertThat(error.awaitReadable(FrontEndSocket.TIMEOUT)).as("an error was signalled").isTrue();
    error.clear();
  }

  @Override
  public void close() {
    List.of(kick, call, error).forEach(EventFd::close);
  }
}
