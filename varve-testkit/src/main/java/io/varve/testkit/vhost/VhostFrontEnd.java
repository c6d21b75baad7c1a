// SPDX-License-Identifier: Apache-2.0
package io.varve.testkit.vhost;

import static io.varve.testkit.vhost.FrontEndSocket.longs;
import static io.varve.testkit.vhost.FrontEndSocket.pair;

import io.varve.ffi.ipc.Descriptor;
import io.varve.ffi.ipc.MemoryFile;
import io.varve.ffi.ipc.SharedMemory;
import io.varve.ffi.ipc.UnixSocket;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.ByteOrder;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.BitSet;
import java.util.List;
import java.util.Objects;
import java.util.Set;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;

/// A VM's side of one vhost-user-blk disk. It sends what QEMU sends, and like QEMU keeps its memory
/// and its inflight area across connections. One thread uses it.
public final class VhostFrontEnd implements AutoCloseable {
  private static final long READ_ONLY = 1L << 5;
  private static final long FLUSH = 1L << 9;
  private static final long LOG_ALL = 1L << 26;
  private static final long EVENT_IDX = 1L << 29;
  private static final int LOG_BYTES = (int) ((GuestRam.BASE + GuestRam.SIZE) / 4096 / 8);
  private static final int CONFIG_CHANGE = 2;

  /// Departures from what QEMU and Linux do.
  public enum Option {
    NO_INDIRECT,
    NO_EVENT_INDEX,
    NO_INFLIGHT,
    NO_FLUSH
  }

  private final Path path;
  private final Set<Option> options;
  private final GuestRam ram = new GuestRam();
  private final List<BlockDriver> queues = new ArrayList<>();
  private final List<Descriptor> inflight = new ArrayList<>();
  private ByteBuffer inflightLayout = longs();
  private @Nullable FrontEndSocket socket;
  private @Nullable FrontEndSocket backChannel;
  private @Nullable SharedMemory log;
  private long features;

  /// Creates the VM without connecting it.
  public VhostFrontEnd(Path path, int queueCount, Option... options) throws IOException {
    this.path = path;
    this.options = Set.of(options);
    for (int i = 0; i < queueCount; i++) {
      DriverRing ring = new DriverRing(ram, !this.options.contains(Option.NO_EVENT_INDEX));
      queues.add(new BlockDriver(ram, ring, !this.options.contains(Option.NO_INDIRECT)));
    }
  }

  /// A VM with one running queue.
  public static VhostFrontEnd start(Path path, Option... options) throws IOException {
    return start(path, 1, options);
  }

  public static VhostFrontEnd start(Path path, int queues, Option... options) throws IOException {
    VhostFrontEnd vm = new VhostFrontEnd(path, queues, options);
    try {
      vm.connect();
      return vm;
    } catch (IOException e) {
      vm.close();
      throw e;
    }
  }

  public GuestRam ram() {
    return ram;
  }

  public BlockDriver queue(int index) {
    return queues.get(index);
  }

  /// The first queue.
  public BlockDriver disk() {
    return queue(0);
  }

  public FrontEndSocket socket() {
    return Objects.requireNonNull(socket);
  }

  /// Connects or reconnects, and starts the rings at their used indexes.
  public void connect() throws IOException {
    disconnect();
    socket = FrontEndSocket.connect(path);
    features = socket().call(FrontEndSocket.GET_FEATURES, longs()).getLong() & ~LOG_ALL;
    features &= ~(options.contains(Option.NO_FLUSH) ? FLUSH : 0);
    features &= ~(options.contains(Option.NO_EVENT_INDEX) ? EVENT_IDX : 0);
    socket()
        .send(
            FrontEndSocket.SET_PROTOCOL_FEATURES,
            socket().call(FrontEndSocket.GET_PROTOCOL_FEATURES, longs()));
    List<UnixSocket> ends = UnixSocket.pair();
    backChannel = new FrontEndSocket(ends.getFirst());
    try (UnixSocket theirs = ends.getLast()) {
      socket().send(FrontEndSocket.SET_BACKEND_REQ_FD, longs(), theirs);
    }
    resume();
  }

  /// Starts the rings, as QEMU does when the VM continues.
  public void resume() throws IOException {
    FrontEndSocket to = socket();
    to.send(FrontEndSocket.SET_FEATURES, longs(features));
    if (!options.contains(Option.NO_INFLIGHT)) {
      if (inflight.isEmpty()) {
        to.send(FrontEndSocket.GET_INFLIGHT_FD, longs(0, 0, queues.size() | DriverRing.SIZE << 16));
        inflightLayout = to.receive(FrontEndSocket.GET_INFLIGHT_FD, inflight);
      }
      to.send(FrontEndSocket.SET_INFLIGHT_FD, inflightLayout, inflight.getFirst());
    }
    to.send(FrontEndSocket.SET_MEM_TABLE, ram.table(), ram.file(), ram.file());
    for (int i = 0; i < queues.size(); i++) {
      DriverRing ring = queue(i).ring();
      to.send(FrontEndSocket.SET_VRING_NUM, longs(pair(i, DriverRing.SIZE)));
      to.send(FrontEndSocket.SET_VRING_BASE, longs(pair(i, ring.usedIndex())));
      to.send(FrontEndSocket.SET_VRING_ADDR, ring.addresses(i, (features & LOG_ALL) != 0));
      to.send(FrontEndSocket.SET_VRING_ERR, longs(i), ring.error);
      to.send(FrontEndSocket.SET_VRING_CALL, longs(i), ring.call);
      to.send(FrontEndSocket.SET_VRING_KICK, longs(i), ring.kick);
      to.send(FrontEndSocket.SET_VRING_ENABLE, longs(pair(i, 1)));
      to.sync();
    }
  }

  /// Stops the rings, as QEMU does when the VM is paused. Returns the base of the last one.
  public int pause() throws IOException {
    int base = -1;
    for (int i = 0; i < queues.size(); i++) {
      socket().send(FrontEndSocket.SET_VRING_ENABLE, longs(pair(i, 0)));
      base = socket().call(FrontEndSocket.GET_VRING_BASE, longs(i)).getInt(4);
    }
    return base;
  }

  public boolean isReadOnly() {
    return (features & READ_ONLY) != 0;
  }

  /// Reads a range of the configuration space.
  public ByteBuffer config(int offset, int length) throws IOException {
    ByteBuffer request = FrontEndSocket.allocate(12 + length).putInt(offset).putInt(length);
    return socket()
        .call(FrontEndSocket.GET_CONFIG, request)
        .slice(12, length)
        .order(ByteOrder.LITTLE_ENDIAN);
  }

  /// The disk's size in bytes.
  public long size() throws IOException {
    return config(0, Long.BYTES).getLong() * 512;
  }

  /// Waits until the back end reports a change of the configuration, and returns the size.
  public long awaitResize() throws IOException {
    Objects.requireNonNull(backChannel).receive(CONFIG_CHANGE, new ArrayList<>());
    return size();
  }

  public boolean hasResizeNotice() throws IOException {
    socket().sync();
    return Objects.requireNonNull(backChannel).hasInput();
  }

  /// Turns the dirty log on, as QEMU does when a migration begins.
  public void startLogging() throws IOException {
    try (MemoryFile file = MemoryFile.create("test-log", LOG_BYTES)) {
      file.seal();
      log = file.map(0, LOG_BYTES);
      socket().call(FrontEndSocket.SET_LOG_BASE, longs(LOG_BYTES, 0), file);
    }
    features |= LOG_ALL;
    socket().send(FrontEndSocket.SET_FEATURES, longs(features));
    for (int i = 0; i < queues.size(); i++) {
      socket().send(FrontEndSocket.SET_VRING_ADDR, queue(i).ring().addresses(i, true));
    }
    socket().sync();
  }

  /// Returns the guest addresses of the pages in the dirty log, and clears it. Call it while
  /// paused.
  public List<Long> takeDirtyPages() {
    ByteBuffer bits = Objects.requireNonNull(log).buffer(0, LOG_BYTES);
    List<Long> pages = BitSet.valueOf(bits).stream().mapToObj(page -> 4096L * page).toList();
    bits.put(new byte[LOG_BYTES]);
    return pages;
  }

  public void disconnect() {
    Stream.of(socket, backChannel).filter(Objects::nonNull).forEach(FrontEndSocket::close);
  }

  @Override
  public void close() {
    disconnect();
    inflight.forEach(Descriptor::close);
    queues.forEach(queue -> queue.ring().close());
    if (log != null) {
      log.close();
    }
    ram.close();
  }
}
