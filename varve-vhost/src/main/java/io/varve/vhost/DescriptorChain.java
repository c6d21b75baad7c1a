// SPDX-License-Identifier: Apache-2.0
package io.varve.vhost;

import io.varve.ffi.ipc.SharedMemory;
import java.nio.ByteBuffer;
import java.util.Arrays;
import java.util.stream.LongStream;
import org.jspecify.annotations.Nullable;

/// A private copy of one request's descriptors. Each is read from guest memory exactly once, so the
/// guest cannot change it after it has been checked. One thread reuses it for all requests.
///
/// Positions count the bytes of all buffers in order: first those that the device reads, then those
/// that it writes. The boundaries between buffers have no meaning.
final class DescriptorChain {
  static final int BYTES = 16;

  /// Also ends a chain that loops. A vectored system call takes as many.
  static final int MAX_BUFFERS = 1024;

  private static final int NEXT = 1;
  private static final int WRITE = 2;
  private static final int INDIRECT = 4;

  private final GuestMemory memory;
  private final long[] addresses = new long[MAX_BUFFERS];
  private final long[] lengths = new long[MAX_BUFFERS];
  private final ByteBuffer[] found = new ByteBuffer[MAX_BUFFERS];
  private int count;
  private long readable;
  private long writable;

  DescriptorChain(GuestMemory memory) {
    this.memory = memory;
  }

  /// Copies the chain that starts at `head`.
  void read(SharedMemory ringTable, int head) throws BrokenRingException {
    count = 0;
    readable = 0;
    writable = 0;
    SharedMemory table = ringTable;
    boolean indirect = false;
    for (long at = (long) head * BYTES; at >= 0; ) {
      if (at >= table.size() || count == MAX_BUFFERS) {
        throw new BrokenRingException(
            count == MAX_BUFFERS
                ? "a descriptor chain is too long or has a loop"
                : "a descriptor chain leaves its table");
      }
      long address = table.getLong(at);
      // 32 bits of length, 16 of flags, and 16 for the index of the next descriptor.
      long rest = table.getLong(at + Long.BYTES);
      long length = rest & 0xffffffffL;
      int flags = (int) (rest >>> 32);
      if ((flags & INDIRECT) == 0) {
        add(address, length, (flags & WRITE) != 0);
        at = (flags & NEXT) == 0 ? -1 : (rest >>> 48) * BYTES;
      } else if (indirect) {
        throw new BrokenRingException("an indirect table contains another");
      } else {
        indirect = true;
        table = indirectTable(address, length);
        at = 0;
      }
    }
  }

  private SharedMemory indirectTable(long address, long length) throws BrokenRingException {
    GuestMemory.Region region = memory.find(address);
    if (region == null || length > region.remaining(address) || length % BYTES != 0) {
      throw new BrokenRingException(
          "invalid indirect table of %d bytes at %#x".formatted(length, address));
    }
    return region.bytes().slice(address - region.guest(), length);
  }

  private void add(long address, long length, boolean isWritable) throws BrokenRingException {
    if (isWritable) {
      writable += length;
    } else if (writable > 0) {
      throw new BrokenRingException("a readable buffer follows a writable one");
    } else {
      readable += length;
    }
    addresses[count] = address;
    lengths[count++] = length;
  }

  /// The number of bytes that the device may read.
  long readable() {
    return readable;
  }

  /// The number of bytes that the device may write.
  long writable() {
    return writable;
  }

  /// The guest-physical address of the last byte.
  long lastAddress() {
    int last = count - 1;
    while (last > 0 && lengths[last] == 0) {
      last--;
    }
    return addresses[last] + lengths[last] - 1;
  }

  /// The address and length of each writable buffer, as far as it is in guest memory.
  long[] writableRanges() {
    LongStream.Builder ranges = LongStream.builder();
    long position = 0;
    for (int i = 0; i < count; position += lengths[i++]) {
      long address = addresses[i];
      for (long left = position < readable ? 0 : lengths[i]; left > 0; ) {
        GuestMemory.Region region = memory.find(address);
        if (region == null) {
          break;
        }
        long length = Math.min(left, region.remaining(address));
        ranges.add(address).add(length);
        address += length;
        left -= length;
      }
    }
    return ranges.build().toArray();
  }

  /// The guest's memory for a range of positions. A buffer that spans two regions is split. Returns
  /// null if a part is outside guest memory, or if there are too many.
  ByteBuffer @Nullable [] buffers(long from, int length) {
    int parts = 0;
    long skip = from;
    int left = length;
    for (int i = 0; left > 0; ) {
      if (skip >= lengths[i]) {
        skip -= lengths[i++];
        continue;
      }
      long address = addresses[i] + skip;
      GuestMemory.Region region = memory.find(address);
      if (region == null || parts == MAX_BUFFERS) {
        return null;
      }
      int part = (int) Math.min(left, Math.min(lengths[i] - skip, region.remaining(address)));
      found[parts++] = region.bytes().buffer(address - region.guest(), part);
      skip += part;
      left -= part;
    }
    return Arrays.copyOf(found, parts);
  }

  /// Reads two 64-bit values at a position into `fields`. Returns false if they are not readable.
  boolean readFields(long from, long[] fields) {
    long end = from + 2 * Long.BYTES;
    if (end > readable) {
      return false;
    }
    GuestMemory.Region region = memory.find(addresses[0]);
    if (region != null && end <= Math.min(lengths[0], region.remaining(addresses[0]))) {
      long offset = addresses[0] - region.guest() + from;
      fields[0] = region.bytes().getLong(offset);
      fields[1] = region.bytes().getLong(offset + Long.BYTES);
      return true;
    }
    ByteBuffer[] parts = buffers(from, 2 * Long.BYTES);
    if (parts == null) {
      return false;
    }
    ByteBuffer joined = MessageChannel.allocate(2 * Long.BYTES);
    Arrays.stream(parts).forEach(joined::put);
    joined.flip().asLongBuffer().get(fields);
    return true;
  }
}
