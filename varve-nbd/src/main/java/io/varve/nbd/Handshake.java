// SPDX-License-Identifier: Apache-2.0
package io.varve.nbd;

import io.varve.nbd.OptionData.BadOptionException;
import io.varve.nbd.protocol.ExportInfo;
import io.varve.nbd.protocol.Greeting;
import io.varve.nbd.protocol.Option;
import io.varve.nbd.protocol.OptionReply;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.charset.StandardCharsets;
import java.util.ArrayList;
import java.util.List;
import org.jspecify.annotations.Nullable;

/// Agrees with a client on a disk, and on the form of the messages about it.
final class Handshake {
  /// Bytes of the longest option: a name and some queries.
  private static final int LONGEST = 64 << 10;

  private static final int MOST_REPLY = 16 << 10;

  private final Exports exports;
  private final @Nullable NbdTls tls;
  private final int longestRequest;
  private final Input in;
  private final ByteBuffer out = ByteBuffer.allocateDirect(MOST_REPLY);

  private Wire wire;
  private volatile Peer peer;
  private boolean encrypted;
  private boolean padding = true;
  private boolean structured;
  private boolean extended;
  private String contextsOf = "";
  private List<String> contexts = List.of();
  private volatile @Nullable Session agreed;

  Handshake(Wire wire, Input in, Peer peer, Exports exports, ServerOptions options) {
    this.wire = wire;
    this.in = in;
    this.peer = peer;
    this.exports = exports;
    this.tls = options.tls();
    this.longestRequest = options.requestBytes();
  }

  Wire wire() {
    return wire;
  }

  Peer peer() {
    return peer;
  }

  /// Returns what was agreed on, null if the client has left.
  @Nullable Session run() throws IOException {
    out.putLong(Greeting.MAGIC).putLong(Greeting.OPTIONS_FOLLOW);
    out.putShort((short) (Greeting.FIXED_NEWSTYLE | Greeting.NO_ZEROES));
    send();
    if (!in.need(Integer.BYTES, this::send)) {
      return null;
    }
    int flags = in.bytes().getInt();
    if ((flags & ~(Greeting.FIXED_NEWSTYLE | Greeting.NO_ZEROES)) != 0) {
      throw new ProtocolException("unknown client flags: %#x".formatted(flags));
    }
    padding = (flags & Greeting.NO_ZEROES) == 0;
    while (agreed == null && in.need(Option.HEADER, this::send)) {
      if (!option()) {
        return null;
      }
    }
    return agreed;
  }

  private void send() throws IOException {
    if (out.position() > 0) {
      wire.write(out.flip());
      out.clear();
    }
  }

  /// Answers one option. False if the client is leaving.
  private boolean option() throws IOException {
    ByteBuffer bytes = in.bytes();
    if (bytes.getLong() != Greeting.OPTIONS_FOLLOW) {
      throw new ProtocolException("invalid option magic");
    }
    int option = bytes.getInt();
    long length = Integer.toUnsignedLong(bytes.getInt());
    if (length > LONGEST) {
      in.skip(length, this::send);
      if (option == Option.EXPORT_NAME) {
        throw new ProtocolException("the export name is too long");
      }
      error(option, OptionReply.TOO_BIG, "at most " + LONGEST + " bytes of data");
      return true;
    }
    in.require((int) length, this::send);
    bytes = in.bytes();
    ByteBuffer data = bytes.slice(bytes.position(), (int) length);
    bytes.position(bytes.position() + (int) length);
    if (option == Option.ABORT) {
      sayGoodbye();
      return false;
    }
    answer(option, new OptionData(data));
    send();
    return true;
  }

  private void sayGoodbye() {
    try {
      reply(Option.ABORT, OptionReply.ACK, 0);
      send();
    } catch (IOException _) {
      // Many clients do not wait for it.
    }
  }

  private void answer(int option, OptionData data) throws IOException {
    try {
      if (tls != null && !encrypted && option != Option.STARTTLS) {
        if (option == Option.EXPORT_NAME) {
          throw new ProtocolException("the client asked for an export without TLS");
        }
        error(option, OptionReply.TLS_REQUIRED, "this server requires TLS");
        return;
      }
      switch (option) {
        case Option.EXPORT_NAME -> exportName(data.rest());
        case Option.LIST -> list(data);
        case Option.STARTTLS -> startTls(data);
        case Option.INFO, Option.GO -> info(option, data);
        case Option.STRUCTURED_REPLY -> structured(data);
        case Option.EXTENDED_HEADERS -> extended(data);
        case Option.LIST_META_CONTEXT, Option.SET_META_CONTEXT -> contexts(option, data);
        default -> error(option, OptionReply.UNSUPPORTED, "unsupported option");
      }
    } catch (BadOptionException e) {
      if (option == Option.EXPORT_NAME) {
        throw new ProtocolException("invalid export name: " + e.getMessage());
      }
      error(option, OptionReply.INVALID, e.getMessage());
    }
  }

  /// The old way to choose a disk, which cannot be refused but by the end of the connection.
  private void exportName(String name) throws IOException {
    if (extended) {
      throw new ProtocolException("extended headers require NBD_OPT_GO");
    }
    Exports.Opened opened = exports.open(name, peer);
    agreeOn(name, opened);
    out.putLong(opened.export().size());
    out.putShort((short) ExportFlags.of(opened.export(), structured, false));
    if (padding) {
      out.put(new byte[Greeting.PADDING]);
    }
  }

  /// From here on the session owns the disk.
  private void agreeOn(String asked, Exports.Opened opened) {
    List<String> chosen = contextsOf.equals(asked) ? contexts : List.of();
    agreed = new Session(opened.name(), opened.export(), structured, extended, chosen);
  }

  /// What was agreed on, even where the client never learned of it; null if nothing was.
  @Nullable Session agreed() {
    return agreed;
  }

  private void list(OptionData data) throws IOException, BadOptionException {
    data.requireEnd();
    List<Exports.Listed> all;
    try {
      all = exports.list(peer);
    } catch (IOException e) {
      error(Option.LIST, OptionReply.POLICY, message(e));
      return;
    }
    for (Exports.Listed each : all) {
      byte[] name = bytes(each.name());
      byte[] description = bytes(each.description());
      reply(Option.LIST, OptionReply.SERVER, Integer.BYTES + name.length + description.length);
      out.putInt(name.length).put(name).put(description);
    }
    reply(Option.LIST, OptionReply.ACK, 0);
  }

  private void startTls(OptionData data) throws IOException, BadOptionException {
    data.requireEnd();
    if (tls == null) {
      error(Option.STARTTLS, OptionReply.POLICY, "this server has no certificate");
    } else if (encrypted) {
      error(Option.STARTTLS, OptionReply.INVALID, "TLS is already active");
    } else {
      reply(Option.STARTTLS, OptionReply.ACK, 0);
      send();
      TlsWire secured = TlsWire.server(wire, tls);
      in.continueOn(secured);
      wire = secured;
      peer = new Peer(peer.address(), peer.user(), secured.subject());
      encrypted = true;
    }
  }

  private void structured(OptionData data) throws IOException, BadOptionException {
    data.requireEnd();
    if (extended) {
      error(
          Option.STRUCTURED_REPLY,
          OptionReply.EXTENDED_REQUIRED,
          "extended headers are already negotiated");
    } else if (structured) {
      error(
          Option.STRUCTURED_REPLY,
          OptionReply.INVALID,
          "structured replies are already negotiated");
    } else {
      structured = true;
      reply(Option.STRUCTURED_REPLY, OptionReply.ACK, 0);
    }
  }

  private void extended(OptionData data) throws IOException, BadOptionException {
    data.requireEnd();
    if (extended) {
      error(
          Option.EXTENDED_HEADERS, OptionReply.INVALID, "extended headers are already negotiated");
    } else {
      structured = true;
      extended = true;
      reply(Option.EXTENDED_HEADERS, OptionReply.ACK, 0);
    }
  }

  /// Tells about a disk, and with `GO` hands it over.
  private void info(int option, OptionData data) throws IOException, BadOptionException {
    String name = data.text();
    int count = data.shortNumber();
    boolean sizes = false;
    for (int i = 0; i < count; i++) {
      sizes |= data.shortNumber() == ExportInfo.BLOCK_SIZE;
    }
    data.requireEnd();
    Exports.Opened opened = open(option, name);
    if (opened == null) {
      return;
    }
    Export export = opened.export();
    boolean handedOver = false;
    try {
      BlockSizes blocks = export.blockSizes();
      if (!sizes && blocks.minimum() > 1) {
        error(option, OptionReply.BLOCK_SIZE_REQUIRED, "requests must be aligned");
        return;
      }
      describe(option, name, opened, blocks);
      if (option == Option.GO) {
        agreeOn(name, opened);
        handedOver = true;
      }
    } finally {
      if (!handedOver) {
        export.close();
      }
    }
    reply(option, OptionReply.ACK, 0);
  }

  private void describe(int option, String name, Exports.Opened opened, BlockSizes blocks)
      throws IOException {
    Export export = opened.export();
    boolean payload = extended && contextsOf.equals(name) && !contexts.isEmpty();
    reply(option, OptionReply.INFO, Short.BYTES + Long.BYTES + Short.BYTES);
    out.putShort((short) ExportInfo.EXPORT).putLong(export.size());
    out.putShort((short) ExportFlags.of(export, structured, payload));
    reply(option, OptionReply.INFO, Short.BYTES + 3 * Integer.BYTES);
    out.putShort((short) ExportInfo.BLOCK_SIZE).putInt(blocks.minimum());
    out.putInt(blocks.preferred()).putInt(longestRequest);
    text(option, ExportInfo.NAME, opened.name());
    if (!export.description().isEmpty()) {
      text(option, ExportInfo.DESCRIPTION, export.description());
    }
  }

  private void text(int option, int info, String text) throws IOException {
    byte[] bytes = bytes(text);
    reply(option, OptionReply.INFO, Short.BYTES + bytes.length);
    out.putShort((short) info).put(bytes);
  }

  /// Chooses contexts of block status, or tells which there are.
  private void contexts(int option, OptionData data) throws IOException, BadOptionException {
    boolean set = option == Option.SET_META_CONTEXT;
    if (set) {
      contexts = List.of();
    }
    String name = data.text();
    int count = data.number();
    List<String> queries = new ArrayList<>();
    for (int i = 0; i < count; i++) {
      queries.add(data.text());
    }
    data.requireEnd();
    if (!structured) {
      error(option, OptionReply.INVALID, "structured replies must be negotiated first");
      return;
    }
    Exports.Opened opened = open(option, name);
    if (opened == null) {
      return;
    }
    List<String> chosen;
    try (Export export = opened.export()) {
      chosen = ContextQueries.choose(export.contexts(), queries, !set);
    }
    for (int i = 0; i < chosen.size(); i++) {
      byte[] bytes = bytes(chosen.get(i));
      reply(option, OptionReply.META_CONTEXT, Integer.BYTES + bytes.length);
      out.putInt(set ? i : 0).put(bytes);
    }
    if (set) {
      contextsOf = name;
      contexts = chosen;
    }
    reply(option, OptionReply.ACK, 0);
  }

  /// Null if the client has been told that it does not get it.
  private Exports.@Nullable Opened open(int option, String name) throws IOException {
    try {
      return exports.open(name, peer);
    } catch (ExportRefusedException e) {
      error(option, e.isUnknown() ? OptionReply.UNKNOWN : OptionReply.POLICY, message(e));
    } catch (IOException | RuntimeException e) {
      error(option, OptionReply.POLICY, message(e));
    }
    return null;
  }

  private static String message(Exception e) {
    String message = e.getMessage();
    return message == null ? e.getClass().getSimpleName() : message;
  }

  private void error(int option, int type, @Nullable String reason) throws IOException {
    byte[] text = bytes(reason == null ? "" : reason);
    reply(option, type, text.length);
    out.put(text);
  }

  /// Begins a reply whose data, of that length, the caller puts behind it.
  private void reply(int option, int type, int length) throws IOException {
    if (out.remaining() < OptionReply.HEADER + length) {
      send();
    }
    out.putLong(OptionReply.MAGIC).putInt(option).putInt(type).putInt(length);
  }

  /// A text as it goes over the wire, cut where it would be too long for a peer.
  private static byte[] bytes(String text) {
    byte[] bytes = text.getBytes(StandardCharsets.UTF_8);
    if (bytes.length <= Greeting.LONGEST_TEXT) {
      return bytes;
    }
    int end = Greeting.LONGEST_TEXT;
    while ((bytes[end] & 0xc0) == 0x80) {
      end--;
    }
    return java.util.Arrays.copyOf(bytes, end);
  }
}
