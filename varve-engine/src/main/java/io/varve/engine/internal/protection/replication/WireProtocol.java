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
import org.jspecify.annotations.Nullable;

/// One end of a connection between two Varves: lines of words, and data in pieces. Input is bounded
/// before it is stored.
final class WireProtocol {
  static final String HELLO = "varve-copy";
  static final String VERSION = "1";

  /// Feature: the receiver creates the replica of a fast clone as a fast clone.
  static final String CLONES = "clones";

  /// Feature: the receiver stores whole trees and VM states, and follows reverts and renames.
  static final String TREES = "trees";

  /// Feature: the peer records the ids and generations of VMs, and the former names of replicas.
  static final String GENERATIONS = "generations";

  /// Feature: the peer verifies what it sends and receives against the checksums of the source.
  static final String CHECKSUMS = "checksums";

  /// Feature: the peer holds the snapshots that live restores read.
  static final String HOLDS = "holds";

  /// Feature: the peer stores the settings of a VM's host with its replicas.
  static final String SETTINGS = "settings";

  static final String NONE = "-";
  static final int PIECE = 1 << 18;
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

  static void requireVersion(Words hello) {
    if (!hello.raw(1).equals(VERSION)) {
      throw new RefusedException(
          ProblemCode.DAMAGED_STREAM,
          "the receiver uses copy protocol %s, and this Varve uses %s"
              .formatted(hello.text(1), VERSION),
          "Install the same Varve version on both hosts.");
    }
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

  /// Sends a text in pieces.
  void sendText(String text) throws IOException {
    try (OutputStream pieces = pieces()) {
      pieces.write(text.getBytes(StandardCharsets.UTF_8));
    }
  }

  /// Reads what [#sendText] has sent.
  String receiveText(int maxBytes) throws IOException {
    ByteArrayOutputStream text =
        new ByteArrayOutputStream() {
          @Override
          public synchronized void write(byte[] piece, int offset, int length) {
            if (count + length > maxBytes) {
              throw unexpected("a text of more than " + maxBytes + " bytes");
            }
            super.write(piece, offset, length);
          }
        };
    outOfStep = true;
    copyPieces(text);
    outOfStep = false;
    return text.toString(StandardCharsets.UTF_8);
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
    for (int length = readInt(); length != 0; length = readInt()) {
      if (length < 0 || length > PIECE) {
        throw unexpected("a piece of " + length + " bytes");
      }
      readFully(piece, length);
      to.write(piece, 0, length);
    }
  }
}
