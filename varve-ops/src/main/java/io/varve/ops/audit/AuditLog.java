// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.audit;

import static java.nio.charset.StandardCharsets.UTF_8;

import io.varve.api.audit.AuditRecord;
import io.varve.api.run.Run;
import io.varve.engine.file.PrivateFiles;
import io.varve.ops.json.ApiJson;
import java.io.BufferedInputStream;
import java.io.ByteArrayOutputStream;
import java.io.IOException;
import java.io.InputStream;
import java.nio.ByteBuffer;
import java.nio.channels.Channels;
import java.nio.channels.FileChannel;
import java.nio.channels.FileLock;
import java.nio.file.Files;
import java.nio.file.NoSuchFileException;
import java.nio.file.Path;
import java.time.Duration;
import java.time.Instant;
import java.util.ArrayList;
import java.util.List;
import java.util.Objects;
import java.util.regex.Pattern;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import tools.jackson.core.JacksonException;
import tools.jackson.databind.JsonNode;
import tools.jackson.databind.node.ObjectNode;

/// Appends JSON lines to files in the home's private directory `audit`, and reads them.
///
/// A record's ID is its byte position in the whole log, counted from 1, so a reader resumes without
/// searching. Each file is named after the ID of its first record. A file is deleted only if the
/// log is full and the file is old, so new records never displace recent ones. Appends are not
/// flushed. Thread-safe, also between processes.
public final class AuditLog {
  private static final long FILE_BYTES = 8 << 20;
  private static final int FILES = 16;
  private static final String RUN = "run";
  private static final Duration MIN_AGE = Duration.ofDays(30);
  private static final Pattern FILE_NAME = Pattern.compile("\\d{16}\\.jsonl");

  /// File locks belong to the process, so its threads must take turns.
  private static final Object APPENDING = new Object();

  private final Path folder;
  private final long fileBytes;

  /// A part of the log.
  ///
  /// @param next where the next read continues
  /// @param unreadable the number of damaged lines that were skipped
  public record Page(List<AuditRecord> records, long next, int unreadable) {}

  public AuditLog(Path home) {
    this(home, FILE_BYTES);
  }

  AuditLog(Path home, long fileBytes) {
    this.folder = home.resolve("audit");
    this.fileBytes = fileBytes;
  }

  /// The approximate number of bytes that a record takes in the log.
  public static int sizeOf(AuditRecord record) {
    return RecordTruncation.bytes(RecordTruncation.toJson(record));
  }

  /// Appends a record, whose own ID is ignored, and returns its ID. A large record is shortened.
  public long append(AuditRecord record) throws IOException {
    return append(record, null);
  }

  /// @param run is stored in the same line, and returned only by [#runs]
  public long append(AuditRecord record, @Nullable Run run) throws IOException {
    ObjectNode json = RecordTruncation.toJson(record);
    if (run != null) {
      json.set(RUN, ApiJson.tree(run));
    }
    synchronized (APPENDING) {
      PrivateFiles.createFolder(folder);
      try (FileChannel lock = PrivateFiles.open(folder.resolve("lock"));
          FileLock _ = lock.lock()) {
        List<Long> starts = starts();
        long start = starts.isEmpty() ? 1 : starts.getLast();
        long size = starts.isEmpty() ? 0 : Files.size(file(start));
        if (size >= fileBytes) {
          start += size;
          for (long old : starts.subList(0, Math.max(0, starts.size() + 1 - FILES))) {
            Instant written = Files.getLastModifiedTime(file(old)).toInstant();
            if (written.plus(MIN_AGE).isAfter(record.time())) {
              break;
            }
            Files.deleteIfExists(file(old));
          }
        }
        return append(start, json);
      }
    }
  }

  private long append(long start, ObjectNode json) throws IOException {
    try (FileChannel file = PrivateFiles.open(file(start))) {
      long end = file.size();
      // A crash or a full file system may have left an incomplete line.
      ByteBuffer last = ByteBuffer.allocate(1);
      String separator = end > 0 && file.read(last, end - 1) > 0 && last.get(0) != '\n' ? "\n" : "";
      long id = start + end + separator.length();
      ByteBuffer line = UTF_8.encode(separator + ApiJson.compact(json.put("id", id)) + "\n");
      while (line.hasRemaining()) {
        end += file.write(line, end);
      }
      return id;
    }
  }

  /// The position after the last record: a read from there returns only future records.
  public long end() throws IOException {
    List<Long> starts = starts();
    return starts.isEmpty() ? 1 : starts.getLast() + Files.size(file(starts.getLast()));
  }

  /// The ID of the oldest record that is still stored.
  public long start() throws IOException {
    List<Long> starts = starts();
    return starts.isEmpty() ? 1 : starts.getFirst();
  }

  /// Reads up to `limit` records with an ID of at least `from`, oldest first.
  public Page read(long from, int limit) throws IOException {
    List<AuditRecord> records = new ArrayList<>();
    List<Long> starts = starts();
    long next = from;
    int unreadable = 0;
    for (int i = 0; i < starts.size() && records.size() < limit; i++) {
      long start = starts.get(i);
      if (i + 1 < starts.size() && starts.get(i + 1) <= from) {
        continue;
      }
      // From the previous byte, to tell whether a line starts at the position.
      long position = Math.max(start, from - 1);
      try (FileChannel file = FileChannel.open(file(start))) {
        InputStream in =
            new BufferedInputStream(Channels.newInputStream(file.position(position - start)));
        for (byte[] line; records.size() < limit && (line = line(in)) != null; ) {
          if (position >= from) {
            try {
              records.add(ApiJson.read(new String(line, UTF_8), AuditRecord.class));
            } catch (JacksonException _) {
              unreadable++;
            }
          }
          position += line.length + 1;
          next = Math.max(next, position);
        }
      } catch (NoSuchFileException _) {
        // It has just become the oldest file and was deleted.
      }
    }
    return new Page(records, next, unreadable);
  }

  /// Receives runs, newest first.
  public interface RunReader {
    /// Returns false to stop.
    boolean accept(long id, Run run);
  }

  /// Reads the runs that have ended since a time. It decodes no other record.
  ///
  /// @param prefix of their IDs
  /// @return the number of damaged ones that were skipped
  public int runs(String prefix, Instant since, RunReader reader) throws IOException {
    // Quotes inside texts are escaped, so no text can contain this.
    String marker = ",\"%s\":{\"id\":\"%s".formatted(RUN, prefix);
    int unreadable = 0;
    for (long start : starts().reversed()) {
      String text;
      try {
        text = new String(Files.readAllBytes(file(start)), UTF_8);
      } catch (NoSuchFileException _) {
        break;
      }
      for (int at = text.lastIndexOf(marker); at >= 0; at = text.lastIndexOf(marker, at - 1)) {
        int end = text.indexOf('\n', at);
        if (end < 0) {
          continue;
        }
        try {
          JsonNode line =
              ApiJson.mapper().readTree(text.substring(text.lastIndexOf('\n', at) + 1, end));
          Run run = ApiJson.mapper().treeToValue(line.required(RUN), Run.class);
          if (!Objects.requireNonNullElse(run.ended(), run.started()).isBefore(since)
              && !reader.accept(line.required("id").asLong(), run)) {
            return unreadable;
          }
        } catch (JacksonException _) {
          unreadable++;
        }
      }
      if (beginsBefore(text, since)) {
        break;
      }
    }
    return unreadable;
  }

  private static boolean beginsBefore(String text, Instant time) {
    try {
      return ApiJson.read(text.lines().findFirst().orElse(""), AuditRecord.class)
          .time()
          .isBefore(time);
    } catch (JacksonException _) { // The earlier files are read too.
      return false;
    }
  }

  /// The next complete line, or null.
  private static byte @Nullable [] line(InputStream in) throws IOException {
    ByteArrayOutputStream line = new ByteArrayOutputStream(512);
    for (int b = in.read(); b >= 0; b = in.read()) {
      if (b == '\n') {
        return line.toByteArray();
      }
      line.write(b);
    }
    return null;
  }

  private List<Long> starts() throws IOException {
    if (!Files.isDirectory(folder)) {
      return List.of();
    }
    try (Stream<Path> files = Files.list(folder)) {
      return files
          .map(file -> file.getFileName().toString())
          .filter(FILE_NAME.asMatchPredicate())
          .map(name -> Long.valueOf(name.substring(0, 16)))
          .sorted()
          .toList();
    }
  }

  private Path file(long start) {
    String digits = Long.toString(start);
    return folder.resolve("0".repeat(16 - digits.length()) + digits + ".jsonl");
  }
}
