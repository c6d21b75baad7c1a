// SPDX-License-Identifier: Apache-2.0
package io.varve.testkit.vhost;

import static org.assertj.core.api.Assertions.assertThat;

import io.varve.ffi.ipc.MemoryFile;
import io.varve.ffi.ipc.SharedMemory;
import java.io.IOException;
import java.nio.ByteBuffer;

/// A guest's memory: one memfd that is shared as two adjacent regions. Guest addresses, front-end
/// addresses and file offsets all differ, so that a back end cannot confuse them unnoticed.
public final class GuestRam implements AutoCloseable {
  public static final long BASE = 1L << 32;
  public static final int SIZE = 2 << 20;

  /// The guest address at which the second region starts.
  public static final long BOUNDARY = BASE + SIZE / 2;

  private static final long FRONT_END_BASE = 1L << 40;

  /// The file has this many bytes before and after the regions, which nobody may write.
  private static final int MARGIN = 4096;

  private final MemoryFile file;
  private final SharedMemory all;
  private long next = BASE;

  GuestRam() throws IOException {
    file = MemoryFile.create("test-guest", SIZE + 2 * MARGIN);
    all = file.map(0, SIZE + 2 * MARGIN);
  }

  public MemoryFile file() {
    return file;
  }

  /// The payload of a `SET_MEM_TABLE` that carries [#file] twice.
  public ByteBuffer table() {
    int half = SIZE / 2;
    return FrontEndSocket.longs(
        2, BASE, half, frontEnd(BASE), MARGIN, BOUNDARY, half, frontEnd(BOUNDARY), MARGIN + half);
  }

  static long frontEnd(long address) {
    return address - BASE + FRONT_END_BASE;
  }

  /// Reserves unused memory.
  public long allocate(int length, int alignment) {
    long address = Math.ceilDiv(next, alignment) * alignment;
    next = address + length;
    assertThat(next).as("the end of used guest memory").isLessThanOrEqualTo(BASE + SIZE);
    return address;
  }

  public SharedMemory at(long address, int length) {
    return all.slice(MARGIN + address - BASE, length);
  }

  public byte[] read(long address, int length) {
    byte[] bytes = new byte[length];
    at(address, length).buffer(0, length).get(bytes);
    return bytes;
  }

  public void write(long address, byte[] bytes) {
    at(address, bytes.length).buffer(0, bytes.length).put(bytes);
  }

  /// Cuts the file off at a guest address.
  public void truncate(long address) throws IOException {
    file.resize(MARGIN + address - BASE);
  }

  public void assertMarginsUntouched() {
    assertThat(read(BASE - MARGIN, MARGIN)).isEqualTo(new byte[MARGIN]);
    assertThat(read(BASE + SIZE, MARGIN)).isEqualTo(new byte[MARGIN]);
  }

  @Override
  public void close() {
    all.close();
    file.close();
  }
}
