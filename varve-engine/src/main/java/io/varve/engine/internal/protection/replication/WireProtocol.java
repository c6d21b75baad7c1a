// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.protection.replication;

import io.varve.engine.DamagedException;
import io.varve.engine.ProblemCode;
import io.varve.engine.RefusedException;
import io.varve.engine.VarveException;
import java.io.BufferedInputStream;
import java.io.BufferedOutputStream;
import java.io.ByteArrayOutputStream;
import java.io.DataInputStream;
import java.io.DataOutputStream;
import java.io.EOFException;
import java.io.FilterOutputStream;
import java.io.IOException;
import java.io.InputStream;
import java.io.OutputStream;
import java.net.URLDecoder;
import java.net.URLEncoder;
import java.nio.ByteBuffer;
import java.nio.charset.StandardCharsets;
import java.util.ArrayList;
import java.util.List;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;

/// One end of a connection between two Varves: lines of words, and data in pieces. Input is bounded
/// before it is stored.
final class WireProtocol {
  static final String HELLO = "varve-copy";
  private static final String VERSION = "1";

  /// The last feature in the greetings of 0.3.0. Earlier releases do not announce it.
  private static final String SETTINGS = "settings";

  static final String NONE = "-";
  private static final int PIECE = 1 << 18;
  private static final int LONGEST_LINE = 1 << 14;

  /// Small, so that bulk data bypasses the buffers.
  private static final int BUFFER = 1 << 14;

  private final String peer;
  private final DataInputStream in;
  private final DataOutputStream out;

  private boolean broken;
  private boolean outOfStep;

  /// @param peer names the other side in its refusals
  WireProtocol(InputStream in, OutputStream out, String peer) {
    this.peer = peer;
    this.in = new DataInputStream(new BufferedInputStream(in, BUFFER));
    this.out = new DataOutputStream(new BufferedOutputStream(new Watched(out), BUFFER));
  }

  /// Distinguishes a broken connection from a storage error.
  private final class Watched extends FilterOutputStream {
    private Watched(OutputStream out) {
      super(out);
    }

    @Override
    public void write(byte[] bytes, int offset, int length) throws IOException {
      broken = true;
      out.write(bytes, offset, length);
      broken = false;
    }

    @Override
    public void flush() throws IOException {
      broken = true;
      out.flush();
      broken = false;
    }
  }

  /// True if the peer has closed the connection.
  boolean isBroken() {
    return broken;
  }

  /// True if a message was left half read, so that no further one can be found.
  boolean isOutOfStep() {
    return outOfStep;
  }

  void setOutOfStep(boolean value) {
    outOfStep = value;
  }

  DataOutputStream out() {
    return out;
  }

  void readFully(byte[] bytes, int length) throws IOException {
    boolean before = broken;
    broken = true;
    in.readFully(bytes, 0, length);
    broken = before;
  }

  int readInt() throws IOException {
    byte[] bytes = new byte[Integer.BYTES];
    readFully(bytes, bytes.length);
    return ByteBuffer.wrap(bytes).getInt();
  }

  /// Writes a line and sends it.
  void request(@Nullable Object... words) throws IOException {
    line(words);
    flush();
  }

  void refuse(VarveException why) throws IOException {
    line("refused", why.code(), shortened(why.reason()), shortened(why.cure()));
  }

  /// Two such texts fit into a line.
  private static String shortened(String text) {
    String shown = text;
    while (URLEncoder.encode(shown, StandardCharsets.UTF_8).length() > LONGEST_LINE / 2 - 64) {
      shown = shown.substring(0, shown.length() / 2) + "...";
    }
    return shown;
  }

  /// The next line.
  ///
  /// @throws RefusedException for every refusal, with the peer's problem code
  Words answer() throws IOException {
    Words line = words();
    if (!line.keyword().equals("refused")) {
      return line;
    }
    ProblemCode code = ProblemCode.IO_ERROR;
    for (ProblemCode each : ProblemCode.values()) {
      code = each.name().equals(line.raw(1)) ? each : code;
    }
    throw new RefusedException(code, "on " + peer + ": " + line.text(2), line.text(3));
  }

  /// Sends the first line. Releases up to 0.4.0 use only the features that it lists.
  void greet(String hello, String... features) throws IOException {
    request(Stream.concat(Stream.of(hello, VERSION), Stream.of(features)).toArray());
  }

  /// Checks the peer's greeting.
  void requireSupported(Words hello) {
    if (!hello.raw(1).equals(VERSION)) {
      throw new RefusedException(
          ProblemCode.DAMAGED_STREAM,
          "%s uses copy protocol %s, and this Varve uses %s"
              .formatted(peer, hello.text(1), VERSION),
          "Install the same Varve version on both hosts.");
    }
    if (!hello.all().contains(SETTINGS)) {
      throw outdatedPeer();
    }
  }

  RefusedException outdatedPeer() {
    return new RefusedException(
        ProblemCode.HOST_OUTDATED,
        peer + " runs a Varve older than 0.3.0",
        "Upgrade %s to Varve 0.3.0 or later.".formatted(peer));
  }

  /// Writes a line; [#flush] sends it. Null is written as [#NONE].
  void line(@Nullable Object... words) throws IOException {
    List<String> encoded = new ArrayList<>();
    for (Object word : words) {
      String text = word == null ? NONE : word.toString();
      encoded.add(text.isEmpty() ? "%" : URLEncoder.encode(text, StandardCharsets.UTF_8));
    }
    out.write((String.join(" ", encoded) + "\n").getBytes(StandardCharsets.US_ASCII));
  }

  void flush() throws IOException {
    out.flush();
  }

  /// The next line.
  ///
  /// @throws EOFException if the peer has closed the connection
  Words words() throws IOException {
    StringBuilder line = new StringBuilder();
    for (int c = read(); c != '\n'; c = read()) {
      if (c < 0) {
        broken = true;
        throw new EOFException("the peer closed the connection");
      }
      if (line.length() == LONGEST_LINE) {
        throw unexpected(line.substring(0, 40) + "...");
      }
      line.append((char) c);
    }
    try {
      List<String> words = new ArrayList<>();
      for (String word : line.toString().split(" ", -1)) {
        words.add(word.equals("%") ? "" : URLDecoder.decode(word, StandardCharsets.UTF_8));
      }
      return new Words(words);
    } catch (IllegalArgumentException _) {
      throw unexpected(line.toString());
    }
  }

  private int read() throws IOException {
    try {
      return in.read();
    } catch (IOException e) {
      broken = true;
      throw e;
    }
  }

  /// Replaces control characters in the peer's text.
  static String plain(String text) {
    return text.replaceAll("\\p{Cc}", "?");
  }

  static DamagedException unexpected(String line) {
    String shown = plain(line);
    return new DamagedException(
        ProblemCode.DAMAGED_STREAM,
        "the peer does not speak Varve's copy protocol: it sent '%s'"
            .formatted(shown.length() > 80 ? shown.substring(0, 80) + "..." : shown),
        "Check that the login prints nothing and that it runs a Varve with 'disk receive'.");
  }

  /// Sends a text in pieces, each after its length.
  void sendText(String text) throws IOException {
    byte[] bytes = text.getBytes(StandardCharsets.UTF_8);
    for (int at = 0; at < bytes.length; at += PIECE) {
      int length = Math.min(PIECE, bytes.length - at);
      out.writeInt(length);
      out.write(bytes, at, length);
    }
    out.writeInt(0);
    flush();
  }

  /// Reads what [#sendText] has sent.
  String receiveText(int maxBytes) throws IOException {
    ByteArrayOutputStream text = new ByteArrayOutputStream();
    outOfStep = true;
    for (int length = readInt(); length != 0; length = readInt()) {
      if (length < 0 || length > PIECE) {
        throw unexpected("a piece of " + length + " bytes");
      }
      if (text.size() + length > maxBytes) {
        throw unexpected("a text of more than " + maxBytes + " bytes");
      }
      byte[] piece = new byte[length];
      readFully(piece, length);
      text.writeBytes(piece);
    }
    outOfStep = false;
    return text.toString(StandardCharsets.UTF_8);
  }
}
