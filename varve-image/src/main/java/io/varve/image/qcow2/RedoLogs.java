// SPDX-License-Identifier: Apache-2.0
package io.varve.image.qcow2;

import static java.nio.charset.StandardCharsets.ISO_8859_1;
import static java.nio.charset.StandardCharsets.UTF_8;

import io.varve.image.qcow2.format.RedoExtension;
import io.varve.image.qcow2.redo.RedoHeader;
import io.varve.image.qcow2.redo.RedoLog;
import io.varve.image.qcow2.redo.StoredRedoLog;
import io.varve.image.storage.FileAccess;
import io.varve.image.storage.FileKey;
import io.varve.image.storage.FileStorage;
import io.varve.image.storage.ImageUse;
import io.varve.image.storage.LockMode;
import io.varve.image.storage.Storage;
import java.io.IOException;
import java.nio.file.DirectoryStream;
import java.nio.file.Files;
import java.nio.file.InvalidPathException;
import java.nio.file.LinkOption;
import java.nio.file.NoSuchFileException;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.HexFormat;
import java.util.List;
import java.util.UUID;
import java.util.function.Predicate;
import org.jspecify.annotations.Nullable;

/// The redo logs of one host. They let a layer recover writes that were acknowledged but not
/// flushed when its process was killed.
///
/// The data of such writes is in the page cache; only their index entries were in the process. A
/// layer that is opened with [Qcow2Options#withRedoLog] appends those entries to a file in shared
/// memory, and names that file in its header. Every later opener finds it there:
///
/// | the header names a log, and | an opener for writing | a read-only opener |
/// |---|---|---|
/// | its writer is alive | is refused | sees the last flush |
/// | the log is readable | replays and deletes it | replays it in memory |
/// | the host has rebooted, or the file is a copy | continues from the last flush | sees the last flush |
/// | a flush had failed | the same, and keeps the log as evidence | sees the last flush |
/// | the log is missing or damaged, or is another host's or user's | is refused | is refused when it reads the disk |
///
/// A refusal is an [io.varve.image.UnreplayedWritesException]; [#discard] ends it. A program
/// without redo log support invalidates the log when it opens the file for writing. The log then
/// remains, and [#hasLostWrites] reports it.
///
/// **Threads.** Any.
public final class RedoLogs {
  private static final String PREFIX = "varve-redo-";

  private static volatile @Nullable RedoLogs local;

  private final Path directory;
  private final long host;
  private final long boot;
  private final int user;
  private final int capacity;

  /// @param directory must lose its content exactly when the page cache does
  /// @param host identifies the host across reboots
  /// @param boot differs after each reboot
  /// @param capacity records in each new log, from 16 to 524,288
  public RedoLogs(Path directory, String host, String boot, int capacity) throws IOException {
    if (capacity < 16 || capacity > RedoLog.MAX_CAPACITY) {
      throw new IllegalArgumentException("invalid capacity of a redo log: " + capacity);
    }
    this.directory = directory;
    this.host = hash(host);
    this.boot = hash(boot);
    this.user = currentUser();
    this.capacity = capacity;
  }

  /// The logs in `/dev/shm`. The host is identified by its machine id and its name together, since
  /// cloned hosts often share one of them.
  public static RedoLogs local() throws IOException {
    RedoLogs logs = local;
    if (logs == null) {
      Path machine = Path.of("/etc/machine-id");
      String host =
          (Files.exists(machine) ? Files.readString(machine) : "")
              + Files.readString(Path.of("/proc/sys/kernel/hostname"));
      String boot = Files.readString(Path.of("/proc/sys/kernel/random/boot_id"));
      logs = new RedoLogs(Path.of("/dev/shm"), host, boot, RedoLog.MAX_CAPACITY);
      local = logs;
    }
    return logs;
  }

  private static long hash(String text) {
    return fold(UUID.nameUUIDFromBytes(text.getBytes(UTF_8)));
  }

  private static long fold(UUID id) {
    return id.getMostSignificantBits() ^ id.getLeastSignificantBits();
  }

  /// The user id that new files get.
  private static int currentUser() throws IOException {
    for (String line : Files.readAllLines(Path.of("/proc/self/status"), ISO_8859_1)) {
      if (line.startsWith("Uid:")) {
        return Integer.parseUnsignedInt(line.substring(line.lastIndexOf('\t') + 1));
      }
    }
    throw new IOException("/proc/self/status contains no user id");
  }

  /// Replays the pending log of a layer, if it has one. Opening the layer for writing does this
  /// too; call it before a repair.
  ///
  /// @param layer writable, and locked against other writers; it stays open
  public void replay(Storage layer) throws IOException {
    new RedoRecovery(this, layer).replay();
  }

  /// Like [#replay], but discards a log that cannot be replayed. The layer then has the content of
  /// its last flush, as after a power failure.
  ///
  /// @return true if a log was discarded
  public boolean discard(Storage layer) throws IOException {
    return new RedoRecovery(this, layer).discard();
  }

  /// True if this user's writers acknowledged writes to the disk, since the host booted, that can
  /// no longer be recovered. Call it while the disk is open for writing. The result stays true
  /// until [#forgetLostWrites].
  public boolean hasLostWrites(UUID disk) throws IOException {
    boolean lost = false;
    for (Path path : list(PREFIX + hex(fold(disk)))) {
      lost |= isLost(path);
    }
    return lost;
  }

  /// Deletes the evidence for [#hasLostWrites], once the disk's clients can no longer reconnect.
  public void forgetLostWrites(UUID disk) throws IOException {
    for (Path path : list(PREFIX + hex(fold(disk)))) {
      if (isLost(path)) {
        Files.deleteIfExists(path);
      }
    }
  }

  /// Also deletes a log that is left over without any records.
  private boolean isLost(Path path) throws IOException {
    try {
      if (ImageUse.of(path).written()) {
        return false;
      }
      // An empty file is left by a process that was killed while it created or deleted the log.
      if (Files.size(path) > 0) {
        StoredRedoLog log = openIfIntact(path);
        if (log == null) {
          return true;
        }
        try (log) {
          if (log.header().boot() != boot || isPending(log.header())) {
            return false;
          }
          if (log.hasFailed() || !log.isEmpty()) {
            return true;
          }
        }
      }
      Files.deleteIfExists(path);
      return false;
    } catch (NoSuchFileException _) {
      return false;
    }
  }

  private @Nullable StoredRedoLog openIfIntact(Path path) throws IOException {
    try {
      return StoredRedoLog.open(path, user, FileAccess.READ_ONLY);
    } catch (StoredRedoLog.DamagedLogException _) {
      return null;
    }
  }

  /// Null if the log is damaged there.
  private static @Nullable Path layerOf(RedoHeader log) {
    try {
      return Path.of(log.path());
    } catch (InvalidPathException _) {
      return null;
    }
  }

  /// True if the layer still names the log.
  private static boolean isPending(RedoHeader log) throws IOException {
    Path layer = layerOf(log);
    if (layer == null || !Files.exists(layer)) {
      return false;
    }
    try (FileStorage file = FileStorage.open(layer, FileAccess.READ_ONLY, LockMode.NONE)) {
      return file.fileKey().equals(log.file())
          && RedoExtension.pendingIn(HeaderFile.read(file))
              .filter(named -> named.log().equals(log.log()))
              .isPresent();
    }
  }

  /// Deletes this user's logs of disks that were deleted after a crash. A log stays if its layer
  /// exists, or if the layer's file system is not mounted.
  ///
  /// @param diskExists true for the id of a disk whose logs must stay
  public void removeOrphans(Predicate<UUID> diskExists) throws IOException {
    for (Path path : list(PREFIX)) {
      try (StoredRedoLog log = ImageUse.of(path).written() ? null : openIfIntact(path)) {
        if (log != null && isDeleted(log.header()) && !diskExists.test(log.header().disk())) {
          log.delete();
        }
      } catch (NoSuchFileException _) {
        // Its writer has closed the layer meanwhile.
      }
    }
  }

  private boolean isDeleted(RedoHeader log) throws IOException {
    Path layer = layerOf(log);
    Path nearest = layer;
    while (nearest != null && Files.notExists(nearest)) {
      nearest = nearest.getParent();
    }
    return log.boot() == boot
        && nearest != null
        && !nearest.equals(layer)
        && Files.exists(nearest)
        && FileKey.of(nearest).device() == log.file().device();
  }

  /// This user's logs whose names begin with `prefix`.
  private List<Path> list(String prefix) throws IOException {
    List<Path> own = new ArrayList<>();
    if (!Files.isDirectory(directory)) {
      return own;
    }
    try (DirectoryStream<Path> all = Files.newDirectoryStream(directory, prefix + "*")) {
      for (Path path : all) {
        try {
          if (Files.isRegularFile(path, LinkOption.NOFOLLOW_LINKS)
              && Files.getAttribute(path, "unix:uid", LinkOption.NOFOLLOW_LINKS).equals(user)) {
            own.add(path);
          }
        } catch (NoSuchFileException _) {
          // Deleted since it was listed.
        }
      }
    }
    return own;
  }

  /// The first half of a log's id comes from its disk, so that [#hasLostWrites] finds it by name.
  RedoExtension newLog(UUID disk, UUID unique, FileKey layer) {
    UUID id = new UUID(fold(disk), fold(unique));
    return new RedoExtension(id, host, boot, layer.inode(), user);
  }

  Path path(UUID log) {
    return directory.resolve(
        PREFIX + hex(log.getMostSignificantBits()) + hex(log.getLeastSignificantBits()));
  }

  private static String hex(long value) {
    return HexFormat.of().toHexDigits(value);
  }

  long host() {
    return host;
  }

  long boot() {
    return boot;
  }

  int capacity() {
    return capacity;
  }
}
