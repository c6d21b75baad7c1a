// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.serve;

import io.varve.image.chain.Chain;
import java.io.Closeable;
import java.io.IOException;
import java.nio.file.Path;
import java.util.List;
import java.util.UUID;
import org.jspecify.annotations.Nullable;

/// A disk, or a snapshot of one, that the server has open. Thread-safe.
public interface HeldDisk extends AutoCloseable {
  /// The id of the disk; a snapshot has that of its disk.
  UUID disk();

  /// The attachment as it was when the disk was opened; null for a snapshot.
  @Nullable Attachment attachment();

  /// True if the attachment existed before, so its clients have already used the disk.
  boolean isResumed();

  /// The disk as a guest sees it. It stays the same chain through snapshots and merges.
  Chain chain();

  /// True if its mode is [IoMode#DIRECT], but the file system has refused that.
  boolean lacksDirectIo();

  /// The layer that the disk writes to.
  Path file();

  /// Opens the disk's next active layer. The operation that created it holds the family lock.
  ///
  /// @param overlay an empty layer on [#file()]
  Next next(Path overlay, UUID layer) throws IOException;

  /// A layer that is open for a disk, which does not write to it yet.
  interface Next extends Closeable {
    /// Redirects the disk's writes to this layer, without waiting for storage I/O.
    ///
    /// @throws IOException if the disk is closed, or its active layer has changed
    void begin() throws IOException;

    /// Makes the old layer durable. The disk keeps using the new layer even if this fails.
    void settle() throws IOException;

    /// Closes the layer, unless it has become the active layer.
    @Override
    void close() throws IOException;
  }

  /// Reloads the chain and closes the layers that another process has merged away. Returns false if
  /// nothing has changed.
  boolean lookAgain() throws IOException;

  /// The outcome for writes that an earlier server acknowledged but did not flush.
  enum Recovery {
    /// There were none, a command has replayed them, or the host has rebooted.
    NONE,
    /// Opening the disk has replayed them.
    REPLAYED,
    /// They were lost, or another program has written to the disk. A client that reconnects must
    /// get errors.
    LOST
  }

  /// Every open of the disk reports [Recovery#LOST] until [#acknowledgeLoss()].
  Recovery recovery();

  /// Lines for the server's log about [#recovery()], and about a disk that has no redo log.
  List<String> recoveryNotes();

  /// Called once the loss is recorded, or no client can reconnect.
  void acknowledgeLoss();

  /// Flushes and closes.
  @Override
  void close();
}
