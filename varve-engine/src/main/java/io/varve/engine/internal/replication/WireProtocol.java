// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.replication;

import io.varve.engine.DamagedException;
import io.varve.engine.ProblemCode;
import java.io.BufferedInputStream;
import java.io.BufferedOutputStream;
import java.io.DataInputStream;
import java.io.DataOutputStream;
import java.io.EOFException;
import java.io.FilterOutputStream;
import java.io.IOException;
import java.io.InputStream;
import java.io.OutputStream;
import java.net.URLDecoder;
import java.net.URLEncoder;
import java.nio.charset.StandardCharsets;
import java.util.ArrayList;
import java.util.List;
import java.util.function.Function;

/// One end of a connection between two Varves: lines of words, and data in pieces. Input is bounded
/// before it is stored.
final class WireProtocol {
  static final String HELLO = "varve-copy";
  static final String VERSION = "1";

  /// Feature: the receiver creates the replica of a fast clone as a fast clone.
  static final String CLONES = "clones";

  /// Feature: the receiver records each replica's source, and has `head` and `rename`.
  static final String FOLLOWS = "follows";

  static final String NONE = "-";
  static final int PIECE = 1 << 18;
  private static final int LONGEST_LINE = 1 << 14;

  private final DataInputStream in;
  private final DataOutputStream out;

  private boolean broken;

  WireProtocol(InputStream in, OutputStream out) {
    this.in = new DataInputStream(new BufferedInputStream(in, PIECE));
    this.out = new DataOutputStream(new BufferedOutputStream(new Watched(out), PIECE));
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

  /// Writes a line; [#flush] sends it.
  void line(Object... words) throws IOException {
    List<String> encoded = new ArrayList<>();
    for (Object word : words) {
      String text = word.toString();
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
  List<String> line() throws IOException {
    StringBuilder line = new StringBuilder();
    for (int c = in.read(); c != '\n'; c = in.read()) {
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
      return words;
    } catch (IllegalArgumentException _) {
      throw unexpected(line.toString());
    }
  }

  /// The next line, which must begin with `first` and have at least that many words.
  List<String> line(String first, int words) throws IOException {
    List<String> line = line();
    if (!line.getFirst().equals(first) || line.size() < words) {
      throw unexpected(String.join(" ", line));
    }
    return line;
  }

  /// Parses the second word of a line.
  static <T> T second(List<String> line, Function<String, T> parse) {
    try {
      return parse.apply(line.get(1));
    } catch (IllegalArgumentException | IndexOutOfBoundsException _) {
      throw unexpected(String.join(" ", line));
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

  /// Sends data in pieces; [OutputStream#close] sends the end marker.
  OutputStream pieces() {
    return new OutputStream() {
      @Override
      public void write(int b) throws IOException {
        write(new byte[] {(byte) b}, 0, 1);
      }

      @Override
      public void write(byte[] bytes, int offset, int length) throws IOException {
        for (int at = 0; at < length; at += PIECE) {
          int piece = Math.min(PIECE, length - at);
          out.writeInt(piece);
          out.write(bytes, offset + at, piece);
        }
      }

      @Override
      public void close() throws IOException {
        out.writeInt(0);
        out.flush();
      }
    };
  }

  /// Copies pieces up to the end marker.
  ///
  /// @throws EOFException if the connection ends before that
  void copyPieces(OutputStream to) throws IOException {
    byte[] piece = new byte[PIECE];
    for (int length = in.readInt(); length != 0; length = in.readInt()) {
      if (length < 0 || length > PIECE) {
        throw unexpected("a piece of " + length + " bytes");
      }
      in.readFully(piece, 0, length);
      to.write(piece, 0, length);
    }
  }
}
