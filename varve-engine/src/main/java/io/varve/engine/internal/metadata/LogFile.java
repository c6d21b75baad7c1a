// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.metadata;

import io.varve.engine.file.AtomicFile;
import io.varve.engine.internal.pool.Ownership;
import io.varve.engine.internal.pool.Rows;
import io.varve.ffi.AllocateMode;
import io.varve.ffi.Fd;
import io.varve.ffi.OpenFlag;
import io.varve.image.storage.FileAccess;
import io.varve.image.storage.FileKey;
import io.varve.image.storage.FileStorage;
import io.varve.image.storage.LockMode;
import io.varve.image.storage.NoSpaceException;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.charset.StandardCharsets;
import java.nio.file.Path;
import java.util.Arrays;
import java.util.HexFormat;
import java.util.UUID;
import java.util.zip.CRC32C;
import org.jspecify.annotations.Nullable;

/// The file of a pool's books: transactions one after another, each at the end of the file.
///
/// ```
/// varve-books   1   <pool id>
/// disk      <id>   ...          rows that a transaction has changed
/// -layer    <id>                and those that it took away
/// =         1      8a3c01f2     its number, and the CRC-32C of all bytes since the last such line
/// ```
///
/// A transaction counts once its last line stands and fits. It is appended and flushed: one host
/// flush. What follows the last whole one was cut short, and the next writer cuts it off. So a copy
/// of the file is whole, taken at any moment, and a reader needs neither a lock nor permission to
/// write.
///
/// When most of the file is outdated, it is written anew beside it and replaces it.
final class LogFile {
  static final String NAME = Rows.FILE_NAME;
  private static final String HEADER = "varve-books\t1\t";

  /// Room behind the end for the time when the store is full: a delete writes here first.
  private static final long RESERVE = 1 << 20;

  /// Below that it is made again.
  private static final long LEAST_RESERVE = RESERVE / 4;

  private static final long SMALL = 1 << 19;
  private static final long LONGEST = 1 << 27;

  private final Path path;
  private final String header;

  /// Null while nothing has been read.
  private @Nullable FileKey key;

  /// Where the next transaction goes.
  private long end;

  /// Length of the part that was written as a whole.
  private long whole;

  /// Of the last transaction.
  private long number;

  private byte[] lastLine = new byte[0];

  LogFile(Path path, UUID pool) {
    this.path = path;
    this.header = HEADER + pool + "\n";
  }

  /// Bytes that hold transactions.
  long length() {
    return end;
  }

  /// The next read begins anew: what a failed append left in the file is open.
  void forget() {
    key = null;
  }

  /// Brings the tables up to the file. Returns false if there was nothing new.
  ///
  /// @throws java.nio.file.NoSuchFileException if there is none
  /// @throws DamagedLogException if it is damaged
  boolean read(Tables tables) throws IOException {
    try (FileStorage file = FileStorage.open(path, FileAccess.READ_ONLY, LockMode.NONE)) {
      if (file.fileKey().equals(key) && isAsRead(file)) {
        return file.size() > end && apply(bytes(file, end, file.size()), tables);
      }
      key = null;
      end = 0;
      number = 0;
      whole = 0;
      // What is known stays where the file turns out to be damaged.
      Tables fresh = new Tables();
      if (!apply(bytes(file, 0, file.size()), fresh)) {
        throw new DamagedLogException(path + " contains no transaction");
      }
      tables.takeAll(fresh);
      key = file.fileKey();
      return true;
    }
  }

  /// A transaction that could not be flushed was taken back, and another may stand in its place.
  private boolean isAsRead(FileStorage file) throws IOException {
    return file.size() >= end && Arrays.equals(bytes(file, end - lastLine.length, end), lastLine);
  }

  private byte[] bytes(FileStorage file, long from, long to) throws IOException {
    if (to - from > LONGEST) {
      throw new DamagedLogException(path + " is too long: " + to + " bytes");
    }
    ByteBuffer bytes = ByteBuffer.allocate((int) (to - from));
    file.read(from, bytes);
    return bytes.array();
  }

  /// Does what the whole transactions tell that follow the last known one. Returns false if there
  /// is none.
  private boolean apply(byte[] bytes, Tables tables) throws DamagedLogException {
    int done = 0;
    for (int next = endOfOne(bytes, 0); next > 0; next = endOfOne(bytes, done)) {
      apply(bytes, done, next, tables);
      if (end + done == 0) {
        whole = next;
      }
      done = next;
      number++;
    }
    if (isFollowed(bytes, done)) {
      throw new DamagedLogException(path + " is damaged after byte " + (end + done));
    }
    end += done;
    return done > 0;
  }

  /// Where the transaction ends that begins there; 0 if there is no whole one.
  private int endOfOne(byte[] bytes, int from) {
    int next;
    for (int line = from; (next = endOfLine(bytes, line)) > 0; line = next) {
      if (bytes[line] == '=') {
        // The first one of a file that was written anew has any number.
        long expected = end + from == 0 ? numberOf(bytes, line, next) : number + 1;
        if (!isLast(bytes, from, line, next, expected)) {
          return 0;
        }
        number = expected - 1;
        return next;
      }
    }
    return 0;
  }

  /// True if a whole transaction stands somewhere behind a part that is none: then that part was
  /// not cut short, but damaged.
  private static boolean isFollowed(byte[] bytes, int from) {
    int begin = -1;
    int next;
    for (int line = from; (next = endOfLine(bytes, line)) > 0; line = next) {
      if (bytes[line] == '=') {
        if (begin >= 0 && isLast(bytes, begin, line, next, numberOf(bytes, line, next))) {
          return true;
        }
        begin = next;
      }
    }
    return false;
  }

  private static int endOfLine(byte[] bytes, int from) {
    for (int i = from; i < bytes.length; i++) {
      if (bytes[i] == '\n') {
        return i + 1;
      }
    }
    return 0;
  }

  private static long numberOf(byte[] bytes, int line, int next) {
    String[] fields = text(bytes, line, next).split("\t", -1);
    return fields.length == 3 && fields[1].matches("\\d{1,18}") ? Long.parseLong(fields[1]) : 0;
  }

  private static String text(byte[] bytes, int line, int next) {
    return new String(bytes, line, next - 1 - line, StandardCharsets.UTF_8);
  }

  private static boolean isLast(byte[] bytes, int from, int line, int next, long number) {
    byte[] expected = lastLine(bytes, from, line, number);
    return Arrays.equals(bytes, line, next, expected, 0, expected.length);
  }

  private static byte[] lastLine(byte[] bytes, int from, int to, long number) {
    CRC32C sum = new CRC32C();
    sum.update(bytes, from, to - from);
    String hex = HexFormat.of().toHexDigits((int) sum.getValue());
    return ("=\t" + number + "\t" + hex + "\n").getBytes(StandardCharsets.US_ASCII);
  }

  private void apply(byte[] bytes, int from, int to, Tables tables) throws DamagedLogException {
    int line = from;
    if (end + from == 0) {
      line = endOfLine(bytes, 0);
      String first = text(bytes, 0, line) + "\n";
      if (!first.equals(header)) {
        throw new DamagedLogException(
            "%s begins with '%s', expected '%s'".formatted(path, first.strip(), header.strip()));
      }
    }
    RowCodec rows = new RowCodec(bytes);
    try {
      for (int next = endOfLine(bytes, line); next < to; next = endOfLine(bytes, line)) {
        rows.read(line, next - 1, tables);
        line = next;
      }
    } catch (IllegalArgumentException e) {
      throw new DamagedLogException(
          "%s at byte %d: %s".formatted(path, end + line, e.getMessage()), e);
    }
    lastLine = Arrays.copyOfRange(bytes, line, to);
  }

  /// Writes down what a transaction has changed, durably once this has returned. Called by the one
  /// writer, who has read the file since it became that.
  void append(Tables tables) throws IOException {
    if (end > SMALL && end > 4 * whole) {
      long last = number;
      byte[] line = lastLine;
      try {
        writeWhole(tables);
        return;
      } catch (NoSpaceException _) {
        // It is appended to the old one then, where room is kept for it.
        number = last;
        lastLine = line;
      }
    }
    byte[] bytes = transaction("", out -> tables.changes.read(out::row));
    try (FileStorage file = FileStorage.open(path, FileAccess.READ_WRITE, LockMode.NONE)) {
      if (file.size() > end) {
        file.truncate(end);
      }
      keepReserve(file);
      boolean flushed = false;
      try {
        file.write(end, ByteBuffer.wrap(bytes));
        file.flush();
        flushed = true;
      } finally {
        if (!flushed) {
          file.truncate(end);
        }
      }
    }
    end += bytes.length;
  }

  /// Writes the file anew: in the place of the old one, or where there is none.
  void writeWhole(Tables tables) throws IOException {
    byte[] bytes =
        transaction(
            header,
            out ->
                tables.all().forEach(table -> table.forEach((id, row) -> out.row(table, id, row))));
    AtomicFile.singleWriter(path)
        .preparedBy(made -> {
          Ownership.inherit(path, made);
          key = FileKey.of(made);
        })
        .write(bytes);
    end = bytes.length;
    whole = end;
  }

  /// The lines of a transaction.
  private static final class Lines {
    private final StringBuilder text = new StringBuilder();

    void row(Table<?> table, Object id, @Nullable Object row) {
      RowCodec.write(text, table, id, row);
    }
  }

  private interface Content {
    void write(Lines out);
  }

  private byte[] transaction(String before, Content content) {
    Lines lines = new Lines();
    lines.text.append(before);
    content.write(lines);
    byte[] rows = lines.text.toString().getBytes(StandardCharsets.UTF_8);
    number++;
    lastLine = lastLine(rows, 0, rows.length, number);
    byte[] all = Arrays.copyOf(rows, rows.length + lastLine.length);
    System.arraycopy(lastLine, 0, all, rows.length, lastLine.length);
    return all;
  }

  private void keepReserve(FileStorage file) {
    try {
      if (file.allocatedBytes() - end < LEAST_RESERVE) {
        try (Fd fd = Fd.open(path, 0, OpenFlag.WRITE)) {
          fd.fallocate(AllocateMode.RESERVE_KEEP_SIZE, end, RESERVE);
        }
      }
    } catch (IOException _) {
      // The store has no such thing, or no room: then it goes without.
    }
  }
}
