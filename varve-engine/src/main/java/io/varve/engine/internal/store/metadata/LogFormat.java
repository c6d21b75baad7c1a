// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.store.metadata;

import io.varve.image.storage.FileKey;
import java.nio.charset.StandardCharsets;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import java.util.Objects;
import java.util.UUID;
import java.util.function.Consumer;
import org.jspecify.annotations.Nullable;

/// Encodes and decodes the transactions of a metadata log (`docs/format/books.md`).
///
/// ```
/// varve-books   3   <pool id>
/// disk      <id>   ...          a row that the transaction inserted or replaced
/// -layer    <id>                a row that it deleted
/// =         1      8a3c01f2     its number and checksum
/// ```
///
/// Anything after the last complete transaction is an interrupted append. A copy of the file is
/// therefore valid whenever it is taken, and a reader needs no lock.
final class LogFormat {
  /// The log of a pool in format 2.
  static final int LEGACY = 1;

  static final int CURRENT = 3;

  private final Path path;
  private final UUID pool;

  /// @param path for messages
  LogFormat(Path path, UUID pool) {
    this.path = path;
    this.pool = pool;
  }

  /// Bytes from an offset to the end of the file.
  @SuppressWarnings("ArrayRecordComponent")
  record Chunk(FileKey file, long offset, byte[] bytes) {}

  /// Encoded rows and their commit line.
  @SuppressWarnings("ArrayRecordComponent")
  record Encoded(byte[] bytes, CommitLine commit) {}

  /// The rows of one transaction with a valid checksum are at `[from, to)`; `next` follows its
  /// commit line.
  private record Span(int from, int to, int next, CommitLine commit) {}

  /// Finds the transactions whose checksums match, also after one that does not.
  private static List<Span> spans(byte[] bytes) {
    List<Span> spans = new ArrayList<>();
    int from = 0;
    int next;
    for (int line = 0; (next = endOfLine(bytes, line)) > 0; line = next) {
      if (bytes[line] == '=') {
        CommitLine commit = CommitLine.parse(bytes, line, next);
        if (commit != null && commit.equals(CommitLine.over(bytes, from, line, commit.number()))) {
          spans.add(new Span(from, line, next, commit));
        }
        from = next;
      }
    }
    return spans;
  }

  private static int endOfLine(byte[] bytes, int from) {
    for (int i = from; i < bytes.length; i++) {
      if (bytes[i] == '\n') {
        return i + 1;
      }
    }
    return 0;
  }

  /// Applies the chunk's transactions. Returns `known` itself if there are none.
  ///
  /// @param known the state that ends at the chunk's offset; ignored if that is 0
  /// @param commits receives each commit line
  LogState decode(@Nullable LogState known, Chunk chunk, Consumer<CommitLine> commits)
      throws DamagedLogException {
    byte[] bytes = chunk.bytes();
    LogState before = chunk.offset() == 0 ? null : Objects.requireNonNull(known);
    List<Span> spans = spans(bytes);
    if (spans.isEmpty()) {
      if (before == null) {
        throw new DamagedLogException(path + " contains no transaction");
      }
      return before;
    }
    Tables tables = before == null ? new Tables() : before.tables().fork();
    // The first transaction of a compacted log continues the old numbering.
    long number = before == null ? spans.getFirst().commit().number() : before.last().number() + 1;
    int format = before == null ? 0 : before.format();
    int done = 0;
    Span last = null;
    for (Span span : spans) {
      if (span.from() != done || span.commit().number() != number++) {
        throw new DamagedLogException(path + " is damaged after byte " + (chunk.offset() + done));
      }
      if (chunk.offset() + done == 0) {
        format = format(bytes);
      }
      apply(chunk, span, tables);
      commits.accept(span.commit());
      done = span.next();
      last = span;
    }
    long baseLength = before == null ? spans.getFirst().next() : before.baseLength();
    return new LogState(
        tables,
        format,
        chunk.file(),
        chunk.offset() + done,
        baseLength,
        Objects.requireNonNull(last).commit());
  }

  /// True if the chunk begins with the header of the current format.
  static boolean isCurrent(Chunk chunk) {
    byte[] start = ("varve-books\t" + CURRENT + "\t").getBytes(StandardCharsets.US_ASCII);
    return chunk.offset() == 0 && Arrays.equals(Arrays.copyOf(chunk.bytes(), start.length), start);
  }

  private int format(byte[] bytes) throws DamagedLogException {
    String first = new String(bytes, 0, endOfLine(bytes, 0), StandardCharsets.UTF_8);
    for (int format : new int[] {CURRENT, LEGACY}) {
      if (first.equals(header(format))) {
        return format;
      }
    }
    throw new DamagedLogException(
        "%s begins with '%s', expected '%s'"
            .formatted(path, first.strip(), header(CURRENT).strip()));
  }

  private String header(int format) {
    return "varve-books\t" + format + "\t" + pool + "\n";
  }

  private void apply(Chunk chunk, Span span, Tables tables) throws DamagedLogException {
    byte[] bytes = chunk.bytes();
    RowCodec rows = new RowCodec(bytes);
    int line = chunk.offset() + span.from() == 0 ? endOfLine(bytes, 0) : span.from();
    try {
      while (line < span.to()) {
        int next = endOfLine(bytes, line);
        rows.read(line, next - 1, tables);
        line = next;
      }
    } catch (IllegalArgumentException e) {
      throw new DamagedLogException(
          "%s at byte %d: %s".formatted(path, chunk.offset() + line, e.getMessage()), e);
    }
  }

  /// Updates the feature rows of `known` from the intact, newer transactions of a damaged log. A
  /// rescan rebuilds the other rows from the layers, but nothing else records these.
  LogState salvage(LogState known, Chunk whole) {
    Tables found = known.tables().fork();
    CommitLine last = known.last();
    for (Span span : spans(whole.bytes())) {
      if (span.commit().number() <= last.number()) {
        continue;
      }
      Tables next = span.from() == 0 ? new Tables() : found.fork();
      try {
        apply(whole, span, next);
        if (span.from() == 0) {
          format(whole.bytes());
        }
        found = next;
        last = span.commit();
      } catch (DamagedLogException _) {
        if (span.from() == 0) {
          // The log of another pool or version.
          return known;
        }
      }
    }
    Tables tables = known.tables().fork();
    tables.raw.forkFrom(found.raw);
    return new LogState(tables, known.format(), null, 0, 0, last);
  }

  /// Encodes the changes that were made to a fork.
  static Encoded changes(Tables tables, List<Changes.Change> changes, long number) {
    StringBuilder text = new StringBuilder();
    changes.forEach(
        change -> RowCodec.write(text, tables, change.table(), change.id(), change.after()));
    return commit(text, number);
  }

  /// Encodes a complete log with one transaction.
  Encoded whole(Tables tables, int format, long number) {
    StringBuilder text = new StringBuilder(header(format));
    for (Table<?> table : tables.all()) {
      table.forEach((id, row) -> RowCodec.write(text, tables, table, id, row));
    }
    return commit(text, number);
  }

  private static Encoded commit(StringBuilder text, long number) {
    byte[] rows = text.toString().getBytes(StandardCharsets.UTF_8);
    CommitLine commit = CommitLine.over(rows, 0, rows.length, number);
    byte[] line = commit.bytes();
    byte[] all = Arrays.copyOf(rows, rows.length + line.length);
    System.arraycopy(line, 0, all, rows.length, line.length);
    return new Encoded(all, commit);
  }
}
