// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.replica;

import io.varve.engine.ProblemCode;
import io.varve.engine.RefusedException;
import java.io.OutputStream;
import java.util.List;
import java.util.Map;
import java.util.UUID;
import java.util.zip.CRC32C;
import java.util.zip.CheckedOutputStream;
import org.jspecify.annotations.Nullable;

/// Reads replicas, in a local pool or through ssh. It changes nothing but its own [#hold]s and
/// [#pin]s.
///
/// Names and numbers are validated, but descriptions, definitions and data are as untrusted as the
/// sender and the peer. Methods throw [io.varve.engine.VarveException], with `IO_ERROR` if the
/// connection broke; open a new reader then.
///
/// Thread-safe, but a remote reader answers one request at a time. Use one reader for bulk
/// transfers and another for reads that a guest waits for.
public interface ReplicaReader extends StateFiles, AutoCloseable {
  ReplicaInventory list();

  /// The [Replicas.Settings] that were last sent with a disk; null if none were.
  default @Nullable String settings(String disk) {
    return null;
  }

  /// Snapshots that [#list] omits, although a disk shared data with them at its source. Each can be
  /// the base of [#changes].
  default List<ReplicaSnapshot> relatives(String disk) {
    return List.of();
  }

  /// The CRC32C of a file of a VM state. Like [#copyFile], it fails with `CORRUPT_IMAGE` if that is
  /// not the recorded one.
  default long checksum(UUID state, String file) {
    CRC32C crc = new CRC32C();
    copyFile(state, file, new CheckedOutputStream(OutputStream.nullOutputStream(), crc));
    return crc.getValue();
  }

  /// Opens a snapshot for random access. It stays readable until it is closed, even if it is
  /// deleted meanwhile.
  SnapshotContent open(String disk, UUID snapshot);

  /// Opens the difference between two snapshots of one tree.
  ///
  /// @param base null for the whole snapshot
  SnapshotChanges changes(String disk, @Nullable UUID base, UUID snapshot);

  /// Keeps retention away from these snapshots, and from the history that this reader lists with
  /// them, until it is closed or its process ends. [#open] does that too. A source that cannot be
  /// written only causes a warning.
  ///
  /// @param snapshots the name of the disk of each
  default void pin(Map<UUID, String> snapshots) {}

  /// Keeps a snapshot readable until [#release], beyond this reader and its process. Idempotent.
  ///
  /// @param restore identifies the live restore whose guest depends on the snapshot
  /// @param description names that restore to the administrator of the source
  /// @throws RefusedException if the source is read-only, or does not support holds
  default void hold(UUID snapshot, UUID restore, String description) {
    throw new RefusedException(ProblemCode.NOT_ALLOWED_HERE, "the source has no holds", "");
  }

  /// Ends all holds of a restore. Writes nothing if it has none.
  default void release(UUID restore) {}

  @Override
  void close();
}
