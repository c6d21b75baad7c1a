// SPDX-License-Identifier: Apache-2.0
package io.varve.vhost;

import io.varve.ffi.ipc.Descriptor;
import io.varve.ffi.ipc.MemoryFile;
import io.varve.ffi.ipc.SharedMemory;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import org.jspecify.annotations.Nullable;

/// The guest's memory as the front end has shared it. Buffers are given by guest-physical address,
/// and rings by their address in the front end's process. Immutable.
final class GuestMemory implements AutoCloseable {
  static final GuestMemory NONE = new GuestMemory(List.of());
  static final String HINT =
      "Start QEMU with -object memory-backend-memfd,share=on, or give the domain shared memory.";

  private static final int TABLE_HEADER_BYTES = 8;
  private static final int REGION_BYTES = 32;

  /// Keeps a sparse file from using up the process's address space.
  private static final long MAX_BYTES = 8L << 40;

  /// @param guest its guest-physical address
  /// @param frontEnd its address in the front end's process
  record Region(long guest, long frontEnd, SharedMemory bytes) {
    /// The number of bytes from an address inside the region to its end.
    long remaining(long address) {
      return bytes.size() - (address - guest);
    }
  }

  private final Region[] regions;
  private final boolean sealed;

  GuestMemory(List<Region> regions) {
    this.regions = regions.toArray(Region[]::new);
    this.sealed = regions.stream().allMatch(region -> region.bytes.isSealed());
  }

  /// Maps the regions of a `SET_MEM_TABLE`.
  static GuestMemory map(Message message) throws IOException {
    ByteBuffer table = message.payload();
    int count = table.getInt(0);
    if (count != message.descriptors().size()
        || table.limit() < TABLE_HEADER_BYTES + count * REGION_BYTES) {
      throw message.invalid("the number of regions does not match the payload or the descriptors");
    }
    table.position(TABLE_HEADER_BYTES);
    List<Region> regions = new ArrayList<>();
    try {
      long allowed = MAX_BYTES;
      for (Descriptor descriptor : message.descriptors()) {
        long guest = table.getLong();
        long size = table.getLong();
        long frontEnd = table.getLong();
        long offset = table.getLong();
        if (size <= 0 || size > allowed || guest < 0 || guest + size < 0) {
          throw message.invalid("invalid region of %#x bytes at %#x".formatted(size, guest));
        }
        allowed -= size;
        try (MemoryFile file = MemoryFile.adopt(descriptor)) {
          regions.add(new Region(guest, frontEnd, file.map(offset, size)));
        }
      }
    } catch (IOException | RuntimeException e) {
      new GuestMemory(regions).close();
      throw e;
    }
    return new GuestMemory(regions);
  }

  List<Long> frontEndAddresses() {
    return Arrays.stream(regions).map(Region::frontEnd).toList();
  }

  /// See [SharedMemory#checkFaults]. Call it between an access and any code outside this module.
  void checkFaults() {
    if (!sealed) {
      SharedMemory.checkFaults();
    }
  }

  /// The region that contains a guest-physical address, or null.
  @Nullable Region find(long address) {
    for (Region region : regions) {
      if (Long.compareUnsigned(address - region.guest, region.bytes.size()) < 0) {
        return region;
      }
    }
    return null;
  }

  /// Locates one part of a ring.
  SharedMemory ringPart(long frontEndAddress, long length, int alignment)
      throws BrokenRingException {
    for (Region region : regions) {
      long offset = frontEndAddress - region.frontEnd;
      if (offset >= 0 && offset <= region.bytes.size() - length) {
        SharedMemory part = region.bytes.slice(offset, length);
        if (!part.isAligned(alignment)) {
          throw new BrokenRingException("the ring is misaligned");
        }
        return part;
      }
    }
    throw new BrokenRingException("the ring is not in shared memory. " + HINT);
  }

  /// Unmaps it. No request may be in flight.
  @Override
  public void close() {
    for (Region region : regions) {
      region.bytes.close();
    }
  }
}
