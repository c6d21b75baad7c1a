// SPDX-License-Identifier: Apache-2.0
package io.varve.backup.restic;

import static java.nio.charset.StandardCharsets.ISO_8859_1;

import java.io.IOException;
import java.io.InputStream;
import java.io.OutputStream;
import java.util.Arrays;
import java.util.function.ObjIntConsumer;

/// Writes and reads the array of blob ids in a node of a [Tree], one run of equal ids at a time.
///
/// restic's format lists every hole, so the array of a thin disk may repeat one id a million times.
/// The repetitions are copied and compared in bulk, and never reach the JSON library.
final class ContentArray {
  /// An id with its quotes and a comma.
  static final int ELEMENT_LENGTH = 2 * Id.LENGTH + 3;

  private ContentArray() {}

  /// Writes the elements of a file's array, without the brackets.
  static void write(Tree.File file, OutputStream out) throws IOException {
    byte[] buffer = new byte[Tree.BUFFER_BYTES / ELEMENT_LENGTH * ELEMENT_LENGTH];
    int filled = 0;
    for (int run = 0; run < file.runs(); run++) {
      byte[] element = ('"' + file.idOfRun(run).toString() + "\",").getBytes(ISO_8859_1);
      // The bytes at the start of the buffer that already repeat this element.
      int repeated = 0;
      for (long left = (long) file.lengthOfRun(run) * ELEMENT_LENGTH; left > 0; ) {
        if (filled == buffer.length) {
          out.write(buffer);
          filled = 0;
        }
        int end = (int) Math.min(buffer.length, filled + left);
        for (int at = Math.max(filled, repeated); at < end; at += ELEMENT_LENGTH) {
          System.arraycopy(element, 0, buffer, at, ELEMENT_LENGTH);
        }
        repeated = filled == 0 ? end : 0;
        left -= end - filled;
        filled = end;
      }
    }
    // The last element has no comma.
    out.write(buffer, 0, Math.max(0, filled - 1));
  }

  /// The input of a JSON parser. Each read ends at the first `[`, so that the elements of that
  /// array can be taken before the parser sees them. It does not close its source.
  static final class Input extends InputStream {
    private final InputStream source;
    private final byte[] buffer = new byte[Tree.BUFFER_BYTES];
    private int position;
    private int limit;
    private long delivered;

    Input(InputStream source) {
      this.source = source;
    }

    /// The number of bytes that the parser has received.
    long delivered() {
      return delivered;
    }

    @Override
    public int read() throws IOException {
      byte[] one = new byte[1];
      return read(one, 0, 1) < 0 ? -1 : one[0] & 0xff;
    }

    @Override
    public int read(byte[] target, int offset, int length) throws IOException {
      if (length > 0 && !fill(1)) {
        return -1;
      }
      int count = 0;
      while (count < length && position < limit) {
        byte next = buffer[position++];
        target[offset + count++] = next;
        if (next == '[') {
          break;
        }
      }
      delivered += count;
      return count;
    }

    /// Removes the leading elements of an array, as long as they have the form that [#write] gives
    /// them and are followed by a string. What remains is a valid array only if the whole one was.
    ///
    /// @param runs receives an id and its repetitions; a long run may arrive in several parts
    void takeIds(ObjIntConsumer<Id> runs) throws IOException {
      while (fill(ELEMENT_LENGTH + 1)) {
        int next = position + ELEMENT_LENGTH;
        if (buffer[position] != '"'
            || buffer[next - 2] != '"'
            || buffer[next - 1] != ','
            || buffer[next] != '"') {
          return;
        }
        Id id = Id.ofKey(new String(buffer, position + 1, 2 * Id.LENGTH, ISO_8859_1));
        if (id == null) {
          return;
        }
        int mismatch =
            Arrays.mismatch(buffer, position, limit - ELEMENT_LENGTH, buffer, next, limit);
        int repeating = mismatch < 0 ? limit - next : mismatch;
        // The quote that follows an element is the last of the repeating bytes that it needs.
        int count = 1 + (repeating - 1) / ELEMENT_LENGTH;
        position += count * ELEMENT_LENGTH;
        runs.accept(id, count);
      }
    }

    /// Returns false if the source ends before this many bytes are buffered.
    private boolean fill(int wanted) throws IOException {
      if (limit - position < wanted) {
        limit -= position;
        System.arraycopy(buffer, position, buffer, 0, limit);
        position = 0;
        limit += source.readNBytes(buffer, limit, buffer.length - limit);
      }
      return limit - position >= wanted;
    }
  }
}
