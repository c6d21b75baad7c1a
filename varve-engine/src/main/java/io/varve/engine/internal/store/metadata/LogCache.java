// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.store.metadata;

import io.varve.engine.catalog.JobRow;
import io.varve.engine.catalog.PoolRow;
import io.varve.engine.catalog.SnapshotRow;
import io.varve.engine.file.AtomicFile;
import io.varve.engine.internal.store.pool.LayerFiles;
import io.varve.engine.internal.store.pool.Ownership;
import io.varve.engine.internal.store.pool.Problems;
import io.varve.engine.model.JobState;
import io.varve.engine.model.PoolKind;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.NoSuchFileException;
import java.nio.file.Path;
import java.util.Arrays;
import java.util.Optional;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.function.Consumer;
import org.jspecify.annotations.Nullable;

/// The home's copy of one pool's log, `books/<pool id>`. It supplies the rows while the pool is
/// unavailable, seeds a rescan after damage, and proves which transactions the log once contained.
///
/// It is not flushed. A copy that is missing or damaged counts as none; an I/O error is reported.
final class LogCache {
  private final PoolRow pool;
  private final Path copy;

  /// Exists from the discovery of lost transactions until the next rescan.
  private final Path lossRecord;

  /// The names for shell completion (`answers.sh` in varve-cli).
  private final Path names;

  private final Consumer<String> warnings;
  private final AtomicBoolean warned = new AtomicBoolean();

  LogCache(Path home, PoolRow pool, Consumer<String> warnings) {
    this.warnings = warnings;
    this.pool = pool;
    this.copy = home.resolve("books").resolve(pool.id().toString());
    this.names = copy.resolveSibling(pool.id() + ".names");
    this.lossRecord = copy.resolveSibling(pool.id() + ".lost");
  }

  /// The committed bytes of a log, and who may read them.
  @SuppressWarnings("ArrayRecordComponent")
  record Content(byte[] bytes, Ownership ownership) {
    /// @throws IOException also if the file no longer begins with `state`
    static Content of(Path log, LogState state) throws IOException {
      byte[] bytes = Arrays.copyOf(LogFile.read(log, null).bytes(), Math.toIntExact(state.end()));
      byte[] last = state.last().bytes();
      if (!Arrays.equals(bytes, bytes.length - last.length, bytes.length, last, 0, last.length)) {
        throw new IOException(log + " was replaced");
      }
      return new Content(bytes, Ownership.of(log));
    }
  }

  boolean exists() {
    return Files.exists(copy);
  }

  CommitLine lastCommit() {
    try (LogFile file = LogFile.open(copy, false)) {
      return file.lastCommit();
    } catch (IOException e) {
      report(e);
      return CommitLine.NONE;
    }
  }

  @Nullable LogState read() {
    try {
      return new LogFormat(copy, pool.id()).decode(null, LogFile.read(copy, null), _ -> {});
    } catch (IOException e) {
      report(e);
      return null;
    }
  }

  private void report(IOException e) {
    boolean expected = e instanceof NoSuchFileException || e instanceof DamagedLogException;
    if (!expected && !warned.getAndSet(true)) {
      warnings.accept(
          "pool '%s' cannot be checked for lost transactions: %s. Make that file readable, or delete it."
              .formatted(pool.name(), Problems.reason(e)));
    }
  }

  void store(Content content, Tables rows) throws IOException {
    Files.createDirectories(LayerFiles.folderOf(copy));
    AtomicFile.Preparation likeLog =
        made -> Files.setPosixFilePermissions(made, content.ownership().mode());
    if (pool.kind() == PoolKind.VIRTUAL) {
      // First, so that an interruption leaves the copy outdated and both are written again.
      AtomicFile.of(names).withoutFlush().preparedBy(likeLog).write(names(rows));
    }
    AtomicFile.of(copy).withoutFlush().preparedBy(likeLog).write(content.bytes());
  }

  /// One line for each disk, snapshot and unfinished job.
  private static String names(Tables rows) {
    StringBuilder text = new StringBuilder();
    rows.disks.all().forEach(disk -> addLine(text, "disk", disk.name()));
    for (SnapshotRow snapshot : rows.snapshots.all()) {
      rows.disk(snapshot.disk())
          .ifPresent(disk -> addLine(text, "snapshot", disk.name(), snapshot.name()));
    }
    for (JobRow job : rows.jobs.all()) {
      if (job.state() != JobState.DONE && job.state() != JobState.CANCELLED) {
        addLine(text, "job", job.id().toString());
      }
    }
    return text.toString();
  }

  private static void addLine(StringBuilder text, String... fields) {
    for (String field : fields) {
      if (field.indexOf('\t') >= 0 || field.indexOf('\n') >= 0) {
        return;
      }
    }
    text.append(String.join("\t", fields)).append('\n');
  }

  /// Records that the log lacks an acknowledged transaction, and returns the warning.
  String recordLoss(CommitLine expected, CommitLine found) {
    String evidence =
        found.number() < expected.number()
            ? "it ends at transaction " + found.number() + ", but had reached " + expected.number()
            : "its transaction " + expected.number() + " was replaced";
    try {
      AtomicFile.createFolder(LayerFiles.folderOf(lossRecord));
      AtomicFile.of(lossRecord).write(evidence);
      return lossWarning(evidence);
    } catch (IOException e) {
      return lossWarning(evidence) + " This warning will not be repeated: " + Problems.reason(e);
    }
  }

  /// The evidence of lost transactions, until [#clearLoss].
  Optional<String> loss() {
    try {
      return Files.exists(lossRecord)
          ? Optional.of(Files.readString(lossRecord))
          : Optional.empty();
    } catch (IOException e) {
      return Optional.of(Problems.reason(e));
    }
  }

  String lossWarning(String evidence) {
    return ("the metadata log of pool '%s' has lost transactions or was restored from a backup: %s."
            + " Recover disks, snapshots and holds with 'varve pool rescan %1$s', then check recent"
            + " changes to schedules, VMs and attachments.")
        .formatted(pool.name(), evidence);
  }

  void clearLoss() throws IOException {
    if (AtomicFile.of(lossRecord).delete() && lastCommit().number() > 0) {
      // It may still be the evidence.
      AtomicFile.of(copy).delete();
    }
  }

  void delete() throws IOException {
    clearLoss();
    AtomicFile.of(names).withoutFlush().delete();
    AtomicFile.of(copy).withoutFlush().delete();
  }
}
