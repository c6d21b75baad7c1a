// SPDX-License-Identifier: Apache-2.0
package io.varve.nbd;

import io.varve.nbd.protocol.ExportFlag;
import io.varve.nbd.protocol.ExportInfo;
import io.varve.nbd.protocol.Greeting;
import io.varve.nbd.protocol.Option;
import io.varve.nbd.protocol.OptionReply;
import java.io.Closeable;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.channels.SocketChannel;
import java.nio.charset.StandardCharsets;
import java.util.ArrayList;
import java.util.List;
import org.jspecify.annotations.Nullable;

/// The client's side of the handshake. It requests the newest message format, and falls back to
/// what the server supports.
final class ClientHandshake implements Closeable {
  private static final int LONGEST_REPLY = 64 << 10;

  /// What every server takes, where it names no bound.
  private static final int USUAL_REQUEST = 32 << 20;

  private final String server;
  private final Input in;
  private final ByteBuffer out = ByteBuffer.allocate(LONGEST_REPLY);
  private final PlainWire socket;
  private Wire wire;
  private boolean fixed;
  private boolean padding;
  private boolean structured;
  private boolean extended;

  /// The reply that came last.
  private int type;

  private ByteBuffer data = ByteBuffer.allocate(0);

  /// Connects, and begins with TLS where the options have certificates.
  ClientHandshake(NbdAddress address, ClientOptions options) throws IOException {
    this.server = address.toString();
    this.socket = Connector.connect(address, options.handshake());
    this.wire = socket;
    this.in = new Input(wire, LONGEST_REPLY + OptionReply.HEADER);
    try {
      greet();
      NbdTls tls = options.tls();
      if (tls != null) {
        String host = options.tlsHost() == null ? address.host() : options.tlsHost();
        startTls(tls, host);
      } else if (address.tls()) {
        throw new IOException(server + ": TLS requires a directory with certificates");
      }
      if (fixed) {
        extended = accepted(Option.EXTENDED_HEADERS);
        structured = extended || accepted(Option.STRUCTURED_REPLY);
      }
    } catch (IOException | RuntimeException e) {
      close();
      throw e;
    }
  }

  SocketChannel socket() {
    return socket.socket();
  }

  /// The connection, to a client that has its disk.
  Wire wire() {
    socket.inTime();
    return wire;
  }

  private void greet() throws IOException {
    in.require(Greeting.LENGTH, () -> {});
    ByteBuffer bytes = in.bytes();
    if (bytes.getLong() != Greeting.MAGIC || bytes.getLong() != Greeting.OPTIONS_FOLLOW) {
      throw new ProtocolException(server + ": it does not greet as a server of NBD does");
    }
    int flags = bytes.getShort() & (Greeting.FIXED_NEWSTYLE | Greeting.NO_ZEROES);
    fixed = (flags & Greeting.FIXED_NEWSTYLE) != 0;
    padding = (flags & Greeting.NO_ZEROES) == 0;
    out.putInt(flags);
    send();
  }

  private void startTls(NbdTls tls, @Nullable String host) throws IOException {
    if (!fixed || !accepted(Option.STARTTLS)) {
      throw new IOException(server + ": the server has no TLS");
    }
    TlsWire secured = TlsWire.client(wire, tls, host);
    in.continueOn(secured);
    wire = secured;
  }

  private void send() throws IOException {
    wire.write(out.flip());
    out.clear();
  }

  private void ask(int option, ByteBuffer with) throws IOException {
    out.putLong(Greeting.OPTIONS_FOLLOW).putInt(option).putInt(with.remaining()).put(with);
    send();
  }

  /// True if the server says yes to an option without data.
  private boolean accepted(int option) throws IOException {
    ask(option, ByteBuffer.allocate(0));
    reply(option);
    if (type == OptionReply.TLS_REQUIRED) {
      throw failure(option);
    }
    return type == OptionReply.ACK;
  }

  /// Waits for the next reply to an option.
  private void reply(int option) throws IOException {
    in.require(OptionReply.HEADER, () -> {});
    ByteBuffer bytes = in.bytes();
    boolean sound = bytes.getLong() == OptionReply.MAGIC && bytes.getInt() == option;
    type = bytes.getInt();
    int length = bytes.getInt();
    if (!sound || length < 0 || length > LONGEST_REPLY) {
      throw new ProtocolException(server + ": invalid reply from the server");
    }
    in.require(length, () -> {});
    bytes = in.bytes();
    data = bytes.slice(bytes.position(), length);
    bytes.position(bytes.position() + length);
  }

  private IOException failure(int option) {
    String text = text(data);
    String reason = text.isEmpty() ? "" : ": " + text;
    return switch (type) {
      case OptionReply.UNKNOWN -> ExportRefusedException.unknown(server, text);
      case OptionReply.TLS_REQUIRED ->
          new IOException(server + ": the server requires TLS: give a directory with certificates");
      default -> new IOException(server + ": refused " + Option.name(option) + reason);
    };
  }

  private static String text(ByteBuffer bytes) {
    return StandardCharsets.UTF_8.decode(bytes).toString();
  }

  /// A name from the server, which the client must be able to send back.
  private String name(ByteBuffer bytes) throws ProtocolException {
    String name = text(bytes);
    if (name.getBytes(StandardCharsets.UTF_8).length > Greeting.LONGEST_TEXT) {
      throw new ProtocolException(server + ": a name from the server is too long");
    }
    return name;
  }

  /// The names of all exports, with their descriptions.
  List<Exports.Listed> list() throws IOException {
    ask(Option.LIST, ByteBuffer.allocate(0));
    List<Exports.Listed> all = new ArrayList<>();
    while (true) {
      reply(Option.LIST);
      if (type == OptionReply.ACK) {
        return all;
      }
      if (type != OptionReply.SERVER) {
        throw failure(Option.LIST);
      }
      int length = data.remaining() < Integer.BYTES ? -1 : data.getInt();
      if (length < 0 || length > data.remaining()) {
        throw new ProtocolException(server + ": invalid name in the server's export list");
      }
      String name = name(data.slice(data.position(), length));
      data.position(data.position() + length);
      all.add(new Exports.Listed(name, text(data)));
    }
  }

  /// The contexts that a server has for a disk; with `set` it takes them for what follows.
  ///
  /// @param queries none for all
  /// @return the names, each at the place of its number as far as `set` is concerned
  List<ContextNumber> contexts(String export, List<String> queries, boolean set)
      throws IOException {
    if (!structured) {
      return List.of();
    }
    int option = set ? Option.SET_META_CONTEXT : Option.LIST_META_CONTEXT;
    ByteBuffer with = ByteBuffer.allocate(LONGEST_REPLY / 2);
    put(with, export);
    with.putInt(queries.size());
    queries.forEach(each -> put(with, each));
    ask(option, with.flip());
    List<ContextNumber> found = new ArrayList<>();
    while (true) {
      reply(option);
      if (type == OptionReply.META_CONTEXT && data.remaining() >= Integer.BYTES) {
        found.add(new ContextNumber(data.getInt(), text(data)));
      } else if (type == OptionReply.UNKNOWN) {
        throw failure(option);
      } else {
        // A server that does not know the option has no contexts.
        return type == OptionReply.ACK ? found : List.of();
      }
    }
  }

  /// @param number what block status calls it
  record ContextNumber(int number, String name) {}

  private static void put(ByteBuffer dst, String text) {
    byte[] bytes = text.getBytes(StandardCharsets.UTF_8);
    if (bytes.length > Greeting.LONGEST_TEXT || bytes.length > dst.remaining() - Long.BYTES) {
      throw new IllegalArgumentException("a name of " + bytes.length + " bytes is too long");
    }
    dst.putInt(bytes.length).put(bytes);
  }

  /// Asks about a disk, and takes it if `go`: requests may follow then.
  ExportDetails choose(String export, boolean go, List<String> contexts) throws IOException {
    int option = go ? Option.GO : Option.INFO;
    if (!fixed) {
      return chooseOldWay(export);
    }
    ByteBuffer with = ByteBuffer.allocate(2 * Greeting.LONGEST_TEXT);
    put(with, export);
    with.putShort((short) 2);
    with.putShort((short) ExportInfo.BLOCK_SIZE).putShort((short) ExportInfo.DESCRIPTION);
    ask(option, with.flip());
    Facts facts = new Facts();
    while (true) {
      reply(option);
      if (type == OptionReply.INFO && data.remaining() >= Short.BYTES) {
        facts.take(Short.toUnsignedInt(data.getShort()), data);
      } else if (type == OptionReply.ACK) {
        return facts.details(export, contexts);
      } else if (type == OptionReply.UNSUPPORTED && go) {
        return chooseOldWay(export);
      } else {
        throw failure(option);
      }
    }
  }

  private ExportDetails chooseOldWay(String export) throws IOException {
    ask(Option.EXPORT_NAME, StandardCharsets.UTF_8.encode(export));
    if (!in.need(Long.BYTES + Short.BYTES, () -> {})) {
      throw new IOException(server + ": the server has no such export, or does not give it");
    }
    Facts facts = new Facts();
    facts.take(ExportInfo.EXPORT, in.bytes());
    if (padding) {
      in.skip(Greeting.PADDING, () -> {});
    }
    return facts.details(export, List.of());
  }

  /// Gathers what a server tells of a disk.
  private final class Facts {
    private long size = -1;
    private int flags;
    private String description = "";
    private BlockSizes blocks = BlockSizes.ANY;
    private int longest = USUAL_REQUEST;

    void take(int info, ByteBuffer from) throws IOException {
      if (info == ExportInfo.EXPORT && from.remaining() >= Long.BYTES + Short.BYTES) {
        size = from.getLong();
        flags = Short.toUnsignedInt(from.getShort());
      } else if (info == ExportInfo.DESCRIPTION) {
        description = text(from);
      } else if (info == ExportInfo.BLOCK_SIZE && from.remaining() == 3 * Integer.BYTES) {
        int minimum = from.getInt();
        int preferred = from.getInt();
        int most = from.getInt();
        try {
          blocks = new BlockSizes(minimum, preferred);
        } catch (IllegalArgumentException e) {
          throw new ProtocolException(server + ": " + e.getMessage());
        }
        longest = most < 0 ? USUAL_REQUEST : Math.min(most, USUAL_REQUEST);
        if (longest < Math.max(minimum, preferred)) {
          throw new ProtocolException(server + ": requests would have at most " + most + " bytes");
        }
      }
    }

    ExportDetails details(String export, List<String> contexts) throws IOException {
      if (size < 0 || (flags & ExportFlag.HAS_FLAGS) == 0) {
        throw new ProtocolException(server + ": the server did not report the size of the disk");
      }
      return new ExportDetails(
          export, description, size, flags, blocks, longest, structured, extended, contexts);
    }
  }

  /// Leaves without a disk.
  void leave() throws IOException {
    try {
      if (fixed) {
        ask(Option.ABORT, ByteBuffer.allocate(0));
        reply(Option.ABORT);
        wire.end();
      }
    } catch (IOException _) {
      // Some servers do not answer that.
    } finally {
      close();
    }
  }

  @Override
  public void close() throws IOException {
    wire.close();
  }
}
