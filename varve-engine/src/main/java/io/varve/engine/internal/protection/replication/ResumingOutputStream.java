// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.protection.replication;

import java.io.IOException;
import java.io.OutputStream;
import java.security.MessageDigest;
import java.util.HexFormat;
import org.jspecify.annotations.Nullable;

/// Resumes a stream. The part that the receiver has from an earlier connection is generated again
/// and compared by digest, and only the rest is sent.
final class ResumingOutputStream extends OutputStream {
  /// The receiver's part belongs to another stream, because a merge has changed the ranges.
  static final class OtherStream extends IOException {
    private static final long serialVersionUID = 1L;
  }

  /// Called once the receiver's part is known to match.
  interface Begin {
    OutputStream open() throws IOException;
  }

  private final long known;
  private final String digest;
  private final Begin begin;
  private final MessageDigest sum = PartialStreams.sha256();
  private long at;
  private @Nullable OutputStream out;

  /// @param known bytes that the receiver has
  /// @param digest of these
  ResumingOutputStream(long known, String digest, Begin begin) {
    this.known = known;
    this.digest = digest;
    this.begin = begin;
  }

  /// True once the receiver expects the rest of the stream.
  boolean isStarted() {
    return out != null;
  }

  long sent() {
    return at - known;
  }

  @Override
  public void write(int b) throws IOException {
    write(new byte[] {(byte) b}, 0, 1);
  }

  @Override
  public void write(byte[] bytes, int offset, int length) throws IOException {
    int again = (int) Math.min(length, Math.max(0, known - at));
    sum.update(bytes, offset, again);
    at += length;
    if (length > again) {
      open().write(bytes, offset + again, length - again);
    }
  }

  private OutputStream open() throws IOException {
    OutputStream opened = out;
    if (opened == null) {
      if (known > 0 && !HexFormat.of().formatHex(sum.digest()).equals(digest)) {
        throw new OtherStream();
      }
      opened = begin.open();
      out = opened;
    }
    return opened;
  }

  /// Ends the stream.
  @Override
  public void close() throws IOException {
    if (at < known) {
      throw new OtherStream();
    }
    open().close();
  }
}
