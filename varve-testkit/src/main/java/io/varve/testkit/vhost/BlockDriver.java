// SPDX-License-Identifier: Apache-2.0
package io.varve.testkit.vhost;

import static org.assertj.core.api.Assertions.assertThat;

import java.io.ByteArrayOutputStream;
import java.io.IOException;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.BitSet;
import java.util.HashMap;
import java.util.List;
import java.util.Map;

/// The virtio-blk driver of one queue. One thread uses it.
public final class BlockDriver {
  public static final int READ = 0;
  public static final int WRITE = 1;
  public static final int FLUSH = 4;
  public static final int GET_ID = 8;
  public static final int DISCARD = 11;
  public static final int WRITE_ZEROES = 13;

  public static final int OK = 0;
  public static final int IO_ERROR = 1;
  public static final int UNSUPPORTED = 2;

  private final GuestRam ram;
  private final DriverRing ring;
  private final boolean indirect;
  private final BitSet taken = new BitSet();
  private final Map<Integer, Request> inFlight = new HashMap<>();

  /// One buffer of a request.
  public record Buffer(long address, int length, boolean writable) {}

  /// A request whose last byte is its status.
  public final class Request {
    private final List<Buffer> buffers;
    private final List<Integer> descriptors = new ArrayList<>();
    private int written = -1;

    private Request(List<Buffer> buffers) {
      this.buffers = buffers;
    }

    public int head() {
      return descriptors.getFirst();
    }

    public List<Buffer> buffers() {
      return buffers;
    }

    public boolean isDone() {
      for (DriverRing.Used used = ring.poll(); used != null; used = ring.poll()) {
        complete(used);
      }
      return written >= 0;
    }

    /// Waits for the completion, and returns the status.
    public int await() throws IOException {
      while (written < 0) {
        complete(ring.await());
      }
      Buffer last = buffers.getLast();
      return ram.read(last.address + last.length - 1, 1)[0];
    }

    /// Waits for a successful completion, and returns the data that the device has written.
    public byte[] data() throws IOException {
      assertThat(await()).as("the status").isEqualTo(OK);
      ByteArrayOutputStream all = new ByteArrayOutputStream();
      buffers.stream()
          .filter(Buffer::writable)
          .forEach(each -> all.writeBytes(ram.read(each.address, each.length)));
      assertThat(written).as("the length in the used ring").isEqualTo(all.size());
      return Arrays.copyOf(all.toByteArray(), written - 1);
    }
  }

  BlockDriver(GuestRam ram, DriverRing ring, boolean indirect) {
    this.ram = ram;
    this.ring = ring;
    this.indirect = indirect;
  }

  public DriverRing ring() {
    return ring;
  }

  private void complete(DriverRing.Used used) {
    Request request = inFlight.remove(used.head());
    if (request == null) {
      throw new AssertionError("descriptor " + used.head() + " was completed but is not in flight");
    }
    request.written = used.length();
    request.descriptors.forEach(taken::clear);
  }

  /// A buffer for the device to read.
  public Buffer source(byte[] bytes) {
    long address = ram.allocate(bytes.length + 1, 8);
    ram.write(address, bytes);
    return new Buffer(address, bytes.length, false);
  }

  /// A buffer for the device to write, filled with 0xff.
  public Buffer target(int length) {
    return new Buffer(source(filled(-1, length)).address, length, true);
  }

  public static byte[] filled(int value, int length) {
    byte[] bytes = new byte[length];
    Arrays.fill(bytes, (byte) value);
    return bytes;
  }

  public static byte[] header(int type, long sector) {
    return FrontEndSocket.longs(type, sector).array();
  }

  /// Writes a request's descriptors, but does not make it available.
  public Request prepare(List<Buffer> buffers) {
    Request request = new Request(buffers);
    for (int i = 0; i < (indirect ? 1 : buffers.size()); i++) {
      request.descriptors.add(taken.nextClearBit(0));
      taken.set(request.descriptors.getLast());
    }
    assertThat(taken.length()).as("the descriptors in use").isLessThanOrEqualTo(DriverRing.SIZE);
    long table = indirect ? ram.allocate(16 * buffers.size(), 16) : ring.tableAddress;
    for (int i = 0; i < buffers.size(); i++) {
      Buffer buffer = buffers.get(i);
      boolean last = i == buffers.size() - 1;
      int flags = (last ? 0 : DriverRing.NEXT) | (buffer.writable ? DriverRing.WRITE : 0);
      int next = last ? 0 : indirect ? i + 1 : request.descriptors.get(i + 1);
      ring.describe(
          table,
          indirect ? i : request.descriptors.get(i),
          buffer.address,
          buffer.length,
          flags,
          next);
    }
    if (indirect) {
      ring.describe(
          ring.tableAddress, request.head(), table, 16 * buffers.size(), DriverRing.INDIRECT, 0);
    }
    inFlight.put(request.head(), request);
    return request;
  }

  /// Like [#prepare(List)], with a header before the buffers and a status after them.
  public Request prepare(int type, long sector, Buffer... data) {
    List<Buffer> buffers = new ArrayList<>(List.of(source(header(type, sector))));
    buffers.addAll(List.of(data));
    buffers.add(target(1));
    return prepare(buffers);
  }

  public Request submit(Request prepared) {
    ring.offer(prepared.head());
    return prepared;
  }

  public Request submit(int type, long sector, Buffer... data) {
    return submit(prepare(type, sector, data));
  }

  public Request read(long sector, int length) {
    return submit(READ, sector, target(length));
  }

  public Request write(long sector, byte[] data) {
    return submit(WRITE, sector, source(data));
  }

  /// A discard or a write of zeros.
  public Request range(int type, long sector, int sectors, int flags) {
    return submit(
        type, 0, source(FrontEndSocket.longs(sector, FrontEndSocket.pair(sectors, flags)).array()));
  }
}
