// SPDX-License-Identifier: Apache-2.0
package io.varve.nbd;

import io.varve.image.storage.NoSpaceException;
import io.varve.image.storage.ReadOnlyStorageException;
import io.varve.image.storage.Storage;
import io.varve.image.storage.StorageCapabilities;
import io.varve.nbd.ClientHandshake.ContextNumber;
import io.varve.nbd.protocol.Command;
import io.varve.nbd.protocol.ErrorNumber;
import io.varve.nbd.protocol.ExportFlag;
import java.io.IOException;
import java.net.StandardSocketOptions;
import java.nio.ByteBuffer;
import java.nio.channels.SocketChannel;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.locks.ReentrantLock;
import org.jspecify.annotations.Nullable;

/// A disk of another server, as a storage: images can lie in it.
///
/// ```java
/// NbdAddress address = NbdAddress.parse("nbd+unix:///disk?socket=/run/disk.sock");
/// try (NbdClient disk = NbdClient.open(address, ClientOptions.readOnly())) {
///   disk.read(0, buffer);
/// }
/// ```
///
/// As a storage it has a fixed size: only [#resize] changes that. Callers that come at the same
/// time get connections of their own, if the server allows several.
///
/// When a connection is lost, every later call fails: what was written and not flushed may be gone.
/// Where nothing was, the client may connect again ([ClientOptions#withPatience]).
public final class NbdClient implements Storage {
  private static final int ZERO_PIECE = 1 << 20;

  /// Compact headers have 32 bits for a length.
  private static final long LONGEST_COMPACT = 1 << 30;

  /// A block status request does little work for each byte, so it uses nearly all 32 bits.
  private static final long LONGEST_COMPACT_STATUS = (1L << 32) - (64 << 20);

  private static final long LONGEST = 1L << 40;

  /// The factor by which a held client extends its range while the block status stays the same.
  private static final int STATUS_GROWTH = 8;

  /// A block status reply has 8 bytes for each extent, and the smallest usual extent is a qcow2
  /// subcluster of 2 KiB.
  private static final int DATA_PER_STATUS_BYTE = 2048 / 8;

  /// Gives another process a duplicate of a connected socket.
  public interface SocketHolder {
    void hold(SocketChannel socket) throws IOException;
  }

  private final String name;
  private final List<ContextNumber> contexts;
  private final boolean writable;
  private final boolean held;
  private final ConnectionPool lines;
  private final WholeBlocks blocks;
  private final ByteBuffer zeros = ByteBuffer.allocateDirect(ZERO_PIECE).asReadOnlyBuffer();

  /// Keeps the size in [#details] that of the resize which the server did last.
  private final ReentrantLock resizing = new ReentrantLock();

  private volatile ExportDetails details;

  private NbdClient(
      NbdAddress address,
      ExportDetails details,
      List<ContextNumber> contexts,
      boolean writable,
      boolean held,
      ConnectionPool lines) {
    this.name = address.toString();
    this.details = details;
    this.contexts = contexts;
    this.writable = writable;
    this.held = held;
    this.lines = lines;
    this.blocks = new WholeBlocks(details.blocks().minimum());
  }

  /// Connects, and asks for the disk.
  ///
  /// @throws ExportRefusedException if the server has none of that name
  /// @throws ReadOnlyStorageException if it is to be changed, and the server does not allow that
  public static NbdClient open(NbdAddress address, ClientOptions options) throws IOException {
    return open(address, options, null);
  }

  /// Connects to a local server that must never see its client leave, even if this process is
  /// killed. The server has to end the connection.
  ///
  /// The client has one connection, which it passes to `holder` before it selects the disk. Each
  /// reply fits into the socket's buffer, so the server never waits for a client that is gone.
  /// [#close] sends nothing.
  public static NbdClient openHeld(NbdAddress address, ClientOptions options, SocketHolder holder)
      throws IOException {
    return open(address, options.withConnections(1).withPatience(Duration.ZERO), holder);
  }

  private static NbdClient open(
      NbdAddress address, ClientOptions options, @Nullable SocketHolder holder) throws IOException {
    List<String> wanted = new ArrayList<>(List.of(Export.ALLOCATION));
    wanted.addAll(options.contexts());
    ClientHandshake handshake = new ClientHandshake(address, options);
    try {
      List<ContextNumber> contexts = handshake.contexts(address.export(), wanted, true);
      List<String> names = contexts.stream().map(ContextNumber::name).toList();
      for (String each : options.contexts()) {
        if (!names.contains(each)) {
          throw new IOException(address + ": the server has no context '" + each + "'");
        }
      }
      int longestRequest = Integer.MAX_VALUE;
      if (holder != null) {
        // The server's buffer has the same default size. The JDK reports half of it, and the
        // kernel's overhead counts against it too.
        int half = handshake.socket().getOption(StandardSocketOptions.SO_SNDBUF);
        longestRequest = Integer.highestOneBit(half + half / 3);
        holder.hold(handshake.socket());
      }
      ExportDetails details =
          handshake.choose(address.export(), true, names).limitedTo(longestRequest);
      check(address, options, details);
      ClientLine first = new ClientLine(address.toString(), handshake.wire(), details);
      boolean several = (details.flags() & ExportFlag.MULTI_CONNECTION) != 0;
      ConnectionPool lines =
          new ConnectionPool(
              first,
              several ? options.connections() : 1,
              options.patience(),
              () -> another(address, options, details, contexts));
      return new NbdClient(address, details, contexts, options.writable(), holder != null, lines);
    } catch (ExportRefusedException e) {
      handshake.leave();
      throw e;
    } catch (IOException | RuntimeException e) {
      handshake.close();
      throw e;
    }
  }

  private static void check(NbdAddress address, ClientOptions options, ExportDetails details)
      throws IOException {
    if (options.writable() && (details.flags() & ExportFlag.READ_ONLY) != 0) {
      throw new ReadOnlyStorageException(address + ": the server offers it read-only");
    }
  }

  private static ClientLine another(
      NbdAddress address, ClientOptions options, ExportDetails first, List<ContextNumber> contexts)
      throws IOException {
    ClientHandshake handshake = new ClientHandshake(address, options);
    try {
      List<ContextNumber> same = handshake.contexts(address.export(), first.contexts(), true);
      ExportDetails details = handshake.choose(address.export(), true, first.contexts());
      boolean anySize = (first.flags() & ExportFlag.RESIZE) != 0;
      if ((!anySize && details.size() != first.size())
          || details.flags() != first.flags()
          || !same.equals(contexts)) {
        throw new ConnectionPool.OtherDiskException(
            address + ": the server has another disk by now");
      }
      return new ClientLine(address.toString(), handshake.wire(), details);
    } catch (IOException | RuntimeException e) {
      handshake.close();
      throw e;
    }
  }

  /// What a server offers. The address's own export does not matter.
  public static List<ExportDetails> list(NbdAddress address, ClientOptions options)
      throws IOException {
    List<ExportDetails> all = new ArrayList<>();
    ClientHandshake handshake = new ClientHandshake(address, options);
    try {
      for (Exports.Listed each : handshake.list()) {
        List<String> contexts =
            handshake.contexts(each.name(), List.of(), false).stream()
                .map(ContextNumber::name)
                .toList();
        ExportDetails found = handshake.choose(each.name(), false, contexts);
        all.add(found.describedAs(each.description()));
      }
      handshake.leave();
      return all;
    } finally {
      handshake.close();
    }
  }

  /// What the server has told of the disk, with the size of the last [#resize].
  public ExportDetails details() {
    return details;
  }

  @Override
  public String name() {
    return name;
  }

  @Override
  public long size() throws IOException {
    lines.requireOpen();
    return details.size();
  }

  /// True if the server offers [#resize], and the disk was opened for writing.
  public boolean resizable() {
    return writable && can(ExportFlag.RESIZE);
  }

  /// Gives the disk a new size, which is durable after the next [#flush]. Shrinking drops what lay
  /// behind the new end. Calls for that part which are under way may fail.
  ///
  /// The server does not tell other clients. They keep the size that they learned when they
  /// connected.
  ///
  /// @param size bytes
  /// @throws ReadOnlyStorageException if the disk was opened read-only
  /// @throws NoSpaceException if the server does not let it grow so far
  /// @throws NbdErrorException if the server offers no resize, or refuses that size
  public void resize(long size) throws IOException {
    requireWritable();
    if (size < 0) {
      throw new IllegalArgumentException("%s: size %d is negative".formatted(name, size));
    }
    if (!can(ExportFlag.RESIZE)) {
      throw new NbdErrorException(
          ErrorNumber.ENOTSUP,
          name + ": the server does not support resizing; resize the disk on the server");
    }
    resizing.lock();
    try {
      request(() -> lines.change(line -> line.call(Command.RESIZE, 0, size, 0)));
      details = details.withSize(size);
    } finally {
      resizing.unlock();
    }
  }

  private interface Request {
    void run() throws IOException;
  }

  /// Failures of the server in the terms of a storage.
  private static void request(Request request) throws IOException {
    try {
      request.run();
    } catch (NbdErrorException e) {
      if (e.number() == ErrorNumber.ENOSPC) {
        throw new NoSpaceException(String.valueOf(e.getMessage()));
      }
      throw e;
    }
  }

  @Override
  public void read(long position, ByteBuffer dst) throws IOException {
    if (!blocks.fits(position, dst.remaining())) {
      blocks.read(this, position, dst);
      return;
    }
    long at = position;
    int end = dst.limit();
    long size = details.size();
    while (dst.hasRemaining() && at < size) {
      long left = Math.min(dst.remaining(), size - at);
      int part = (int) Math.min(left, details.longestRequest());
      long from = at;
      int start = dst.position();
      dst.limit(start + part);
      try {
        request(() -> lines.use(line -> line.read(from, dst.position(start))));
      } finally {
        dst.limit(end);
      }
      at += part;
    }
    while (dst.hasRemaining()) {
      dst.put(zeros.duplicate().limit(Math.min(dst.remaining(), ZERO_PIECE)));
    }
  }

  @Override
  public void write(long position, ByteBuffer src) throws IOException {
    requireChange(position, src.remaining());
    if (!blocks.fits(position, src.remaining())) {
      blocks.write(this, position, src);
      return;
    }
    long at = position;
    int end = src.limit();
    while (src.hasRemaining()) {
      int part = Math.min(src.remaining(), details.longestRequest());
      long from = at;
      int start = src.position();
      src.limit(start + part);
      try {
        request(() -> lines.change(line -> line.write(from, src.position(start))));
      } finally {
        src.limit(end);
      }
      at += part;
    }
  }

  private void requireWritable() throws IOException {
    lines.requireOpen();
    if (readOnly()) {
      throw new ReadOnlyStorageException(name + ": it was opened read-only");
    }
  }

  private void requireChange(long position, long length) throws IOException {
    requireWritable();
    if (!Ranges.inside(position, length, details.size())) {
      throw new NoSpaceException(
          "%s: it has %d bytes, and %s"
              .formatted(
                  name, details.size(), resizable() ? "grows only by a resize" : "cannot grow"));
    }
  }

  private boolean can(int flag) {
    return (details.flags() & flag) != 0;
  }

  @Override
  public void flush() throws IOException {
    lines.requireOpen();
    if (can(ExportFlag.FLUSH) && !readOnly()) {
      request(() -> lines.flush(line -> line.call(Command.FLUSH, 0, 0, 0)));
    }
  }

  @Override
  public void truncate(long size) throws IOException {
    requireWritable();
    if (size > details.size()) {
      requireChange(0, size);
    }
  }

  @Override
  public boolean punch(long position, long length) throws IOException {
    requireWritable();
    if (!can(ExportFlag.WRITE_ZEROES) || !blocks.fits(position, length)) {
      return false;
    }
    long inside = Math.min(length, details.size() - position);
    inParts(position, inside, (line, at, part) -> line.call(Command.WRITE_ZEROES, 0, at, part));
    return true;
  }

  @Override
  public void zero(long position, long length) throws IOException {
    requireChange(position, length);
    if (!punch(position, length)) {
      writeZeros(position, length);
    }
  }

  @Override
  public void zeroReserved(long position, long length) throws IOException {
    requireChange(position, length);
    if (can(ExportFlag.WRITE_ZEROES) && blocks.fits(position, length)) {
      inParts(
          position,
          length,
          (line, at, part) -> line.call(Command.WRITE_ZEROES, Command.NO_HOLE, at, part));
    } else {
      writeZeros(position, length);
    }
  }

  private void writeZeros(long position, long length) throws IOException {
    for (long at = position; at < position + length; at += ZERO_PIECE) {
      int part = (int) Math.min(ZERO_PIECE, position + length - at);
      write(at, zeros.duplicate().limit(part));
    }
  }

  private interface Part {
    void ask(ClientLine line, long at, long length) throws IOException;
  }

  private void inParts(long position, long length, Part part) throws IOException {
    long most = details.extended() ? LONGEST : LONGEST_COMPACT;
    long end = position + length;
    for (long at = position; at < end; at += most) {
      long from = at;
      request(() -> lines.change(line -> part.ask(line, from, Math.min(most, end - from))));
    }
  }

  /// The server does not tell; a storage has to name something.
  @Override
  public long allocatedBytes() throws IOException {
    lines.requireOpen();
    return details.size();
  }

  /// Tells what a range is made of in one of the chosen contexts, as [Export#status] does.
  public void status(String context, long position, long length, Export.StatusSink sink)
      throws IOException {
    int number = number(context);
    long most = details.extended() ? LONGEST : LONGEST_COMPACT_STATUS;
    long first =
        held
            ? Math.min(
                most, (long) details.longestRequest() * DATA_PER_STATUS_BYTE / contexts.size())
            : most;
    long from = blocks.down(position);
    long end = blocks.up(position + length, details.size());
    Export.StatusSink inside = from == position ? sink : new Behind(position - from, sink);
    Status last = status(number, from, Math.min(end - from, first), false, inside);
    // A reply with one extent fits into the socket's buffer for any range. The range grows in
    // steps, because the server also scans it for the other contexts.
    while (held && last.isUniform() && last.end() < end) {
      long next = Math.min(end - last.end(), Math.min(STATUS_GROWTH * last.length, most));
      last = status(number, last.end(), next, true, inside);
    }
  }

  private Status status(
      int context, long position, long length, boolean oneExtent, Export.StatusSink sink)
      throws IOException {
    Status status = new Status(position, length, details.size(), context, oneExtent, sink);
    request(() -> lines.use(status));
    return status;
  }

  /// Leaves out what lies before the range that a caller means.
  private static final class Behind implements Export.StatusSink {
    private final Export.StatusSink sink;
    private long before;

    Behind(long before, Export.StatusSink sink) {
      this.before = before;
      this.sink = sink;
    }

    @Override
    public boolean stretch(long length, long flags) throws IOException {
      long left = length - before;
      before = Math.max(0, -left);
      return left <= 0 || sink.stretch(left, flags);
    }
  }

  /// Asks for the stretches of a range, which are told as they come.
  private static final class Status implements ConnectionPool.Use {
    private final long position;
    private final long length;
    private final int context;
    private final boolean oneExtent;
    private final Export.StatusSink sink;
    private boolean told;
    private boolean uniform;

    /// Bytes from the end of the last extent to the end of the disk.
    private long left;

    Status(
        long position,
        long length,
        long size,
        int context,
        boolean oneExtent,
        Export.StatusSink sink) {
      this.oneExtent = oneExtent;
      this.left = size - position;
      this.position = position;
      this.length = length;
      this.context = context;
      this.sink = sink;
    }

    @Override
    public void on(ClientLine line) throws IOException {
      line.status(position, length, oneExtent, this::tell);
    }

    private boolean tell(int of, long stretch, long flags) throws IOException {
      if (of != context) {
        return true;
      }
      boolean whole = !told && stretch == length;
      told = true;
      // The last extent may end beyond the request, but none beyond the disk.
      long inside = Math.min(stretch, left);
      left -= inside;
      boolean wanted = inside > 0 && sink.stretch(inside, flags);
      uniform = whole && wanted;
      return wanted;
    }

    /// True if the reply was one extent for the whole range, and the sink wants more.
    boolean isUniform() {
      return uniform;
    }

    long end() {
      return position + length;
    }

    @Override
    public boolean repeatable() {
      return !told;
    }
  }

  private int number(String context) {
    for (ContextNumber each : contexts) {
      if (each.name().equals(context)) {
        return each.number();
      }
    }
    throw new IllegalArgumentException(name + ": the context was not asked for: " + context);
  }

  @Override
  public @Nullable DataRange nextData(long position) throws IOException {
    lines.requireOpen();
    long size = details.size();
    if (position >= size) {
      return null;
    }
    if (!details.contexts().contains(Export.ALLOCATION)) {
      return new DataRange(position, size - position);
    }
    DataSearch search = new DataSearch(position);
    while (search.length == 0 && search.at < size) {
      long before = search.at;
      status(Export.ALLOCATION, before, size - before, search);
      if (search.at == before && search.length == 0) {
        throw new IOException(name + ": the server does not support block status");
      }
    }
    long length = Math.min(search.length, size - search.at);
    return length <= 0 ? null : new DataRange(search.at, length);
  }

  /// Finds the first stretch that may hold other than zeros.
  private static final class DataSearch implements Export.StatusSink {
    private long at;
    private long length;

    DataSearch(long at) {
      this.at = at;
    }

    @Override
    public boolean stretch(long stretch, long flags) {
      if ((flags & Export.ZERO) == 0) {
        length += stretch;
        return true;
      }
      if (length == 0) {
        at += stretch;
      }
      return length == 0;
    }
  }

  @Override
  public StorageCapabilities capabilities() {
    boolean tells = details.contexts().contains(Export.ALLOCATION);
    return new StorageCapabilities(can(ExportFlag.WRITE_ZEROES), false, true, tells);
  }

  @Override
  public boolean readOnly() {
    return !writable;
  }

  @Override
  public void close() throws IOException {
    lines.close(!held);
  }
}
