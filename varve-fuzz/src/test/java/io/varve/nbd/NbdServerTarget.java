// SPDX-License-Identifier: Apache-2.0
package io.varve.nbd;

import static java.nio.charset.StandardCharsets.UTF_8;

import io.varve.fuzz.FuzzTarget;
import io.varve.fuzz.QemuImages;
import io.varve.fuzz.Sandbox;
import io.varve.fuzz.Seed;
import io.varve.fuzz.Trial;
import io.varve.image.BitmapException;
import io.varve.image.storage.internal.MemoryStorage;
import io.varve.nbd.protocol.Command;
import io.varve.nbd.protocol.Greeting;
import io.varve.nbd.protocol.Option;
import io.varve.nbd.protocol.RequestHeader;
import java.io.EOFException;
import java.io.IOException;
import java.net.UnixDomainSocketAddress;
import java.nio.ByteBuffer;
import java.nio.file.Path;
import java.util.Arrays;
import java.util.List;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.concurrent.atomic.AtomicLong;

/// All that a client sends to the server, from the handshake on. No socket is involved.
public final class NbdServerTarget implements FuzzTarget {
  /// A client may ask for any amount of data. This one disconnects then.
  private static final int MAX_REPLY_BYTES = 8 << 20;

  private final QemuImages qemu;
  private final Path socket;
  private final MemoryStorage image = NbdSamples.image();

  public NbdServerTarget(Sandbox sandbox) throws IOException {
    qemu = QemuImages.in(sandbox);
    socket = qemu.directory().resolve("nbd");
  }

  @Override
  public List<Seed> seeds() throws IOException {
    String uri = "nbd+unix:///" + NbdSamples.EXPORT + "?socket=" + socket;
    return List.of(
        recorded("varve", () -> NbdSamples.use(socket)),
        recorded("varve-list", () -> NbdSamples.list(socket)),
        recorded("qemu-list", () -> qemu.run(List.of("qemu-nbd", "--list", "--socket=" + socket))),
        recorded(
            "qemu-io",
            () ->
                qemu.io(
                    "raw",
                    uri,
                    "read 0 256k",
                    "write -f 0 512",
                    "write -z -n 4k 4k",
                    "map",
                    "flush")),
        Seed.valid("compact", compact(false)),
        Seed.valid("compact-structured", compact(true)));
  }

  private Seed recorded(String name, Trial.Step client) throws IOException {
    return Seed.valid(name, NbdSamples.record(socket, client).client());
  }

  /// A client without extended headers, which sends each command once.
  private static byte[] compact(boolean structured) {
    ByteBuffer out = ByteBuffer.allocate(512).putInt(Greeting.FIXED_NEWSTYLE);
    if (structured) {
      out.putLong(Greeting.OPTIONS_FOLLOW).putInt(Option.STRUCTURED_REPLY).putInt(0);
    }
    out.putLong(Greeting.OPTIONS_FOLLOW).putInt(Option.EXPORT_NAME);
    out.putInt(NbdSamples.EXPORT.length()).put(NbdSamples.EXPORT.getBytes(UTF_8));
    for (int command = Command.RESIZE; command >= Command.READ; command--) {
      if (command != Command.DISCONNECT) {
        RequestHeader.encode(out, false, command, 0, command, 4096, 8);
        out.put(new byte[command == Command.WRITE ? 8 : 0]);
      }
    }
    return Arrays.copyOf(out.array(), out.position());
  }

  @Override
  public void run(byte[] input, Trial trial) throws IOException {
    // The disk is intact, so a notice can only report an unchecked exception.
    List<String> notices = new CopyOnWriteArrayList<>();
    ServerOptions options = ServerOptions.unix(socket).withNotices(notices::add);
    Wire wire = new Replay(ByteBuffer.wrap(input), new AtomicLong());
    try (Export export = NbdSamples.export(image);
        MemoryBudget.Account memory = new MemoryBudget(64 << 20).account()) {
      Input in = new Input(wire, options.bufferBytes(), memory);
      Peer peer = new Peer(UnixDomainSocketAddress.of(socket), null, null);
      Session session =
          new Handshake(wire, in, peer, Exports.one(NbdSamples.EXPORT, export), options).run();
      if (session != null) {
        Gates.Gate gate = new Gates().take(session.name());
        Session guarded = session.with(ResizeGuard.around(session.export(), gate.size()));
        trial.attempt(new Transmission(guarded, in, wire, gate, options, memory)::run);
      }
    }
    // A client that shrinks the disk invalidates its bitmap, which is then refused.
    notices.removeIf(notice -> notice.contains(BitmapException.class.getName()));
    if (!notices.isEmpty()) {
      throw new AssertionError(notices.getFirst());
    }
  }

  private record Replay(ByteBuffer input, AtomicLong replied) implements Wire {
    @Override
    public int read(ByteBuffer dst) {
      if (!input.hasRemaining()) {
        return -1;
      }
      int length = Math.min(dst.remaining(), input.remaining());
      dst.put(input.slice(input.position(), length));
      input.position(input.position() + length);
      return length;
    }

    @Override
    public void write(ByteBuffer src) throws IOException {
      if (replied.addAndGet(src.remaining()) > MAX_REPLY_BYTES) {
        throw new EOFException("the client has disconnected");
      }
      src.position(src.limit());
    }

    @Override
    public void close() {
      input.position(input.limit());
    }
  }
}
