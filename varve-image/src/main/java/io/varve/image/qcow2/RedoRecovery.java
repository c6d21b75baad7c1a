// SPDX-License-Identifier: Apache-2.0
package io.varve.image.qcow2;

import io.varve.image.ImageInUseException;
import io.varve.image.UnreplayedWritesException;
import io.varve.image.qcow2.format.Header;
import io.varve.image.qcow2.format.HeaderArea;
import io.varve.image.qcow2.format.RedoExtension;
import io.varve.image.qcow2.io.RedoReplay;
import io.varve.image.qcow2.redo.RedoRecord;
import io.varve.image.qcow2.redo.StoredRedoLog;
import io.varve.image.storage.FileAccess;
import io.varve.image.storage.FileStorage;
import io.varve.image.storage.ImageUse;
import io.varve.image.storage.Storage;
import io.varve.image.storage.internal.ForwardingStorage;
import io.varve.image.storage.internal.MemoryOverlay;
import java.io.IOException;
import java.nio.file.AccessDeniedException;
import java.nio.file.NoSuchFileException;
import java.nio.file.Path;
import java.util.List;
import org.jspecify.annotations.Nullable;

/// Handles the pending log of a layer that is being opened, by the table in [RedoLogs].
final class RedoRecovery {
  private final RedoLogs logs;
  private final Storage storage;

  /// The result of recovery, with which the open continues.
  ///
  /// @param storage the layer's own, or for a read-only opener an overlay with the logged changes
  /// @param refusal why the index must not be read
  record Result(
      Storage storage,
      HeaderArea area,
      int replayed,
      @Nullable UnreplayedWritesException refusal) {}

  RedoRecovery(RedoLogs logs, Storage storage) {
    this.logs = logs;
    this.storage = storage;
  }

  /// Reads the header, and recovers the log that it names.
  static Result run(Storage storage, Qcow2Options options) throws IOException {
    HeaderArea area = Qcow2Opener.header(storage, options);
    RedoExtension pending = RedoExtension.pendingIn(area).orElse(null);
    boolean writes = options.writable() || (options.forCheck() && !storage.readOnly());
    if (pending == null || (options.forCheck() && !writes)) {
      return new Result(storage, area, 0, null);
    }
    RedoRecovery recovery = new RedoRecovery(options.redoLogs(), storage);
    if (writes) {
      int replayed = recovery.replay();
      return new Result(storage, Qcow2Opener.header(storage, options), replayed, null);
    }
    try {
      return recovery.replayInMemory(area, pending);
    } catch (UnreplayedWritesException e) {
      // The writer may have closed the layer since its header was read.
      return pending.equals(recovery.pending())
          ? new Result(storage, area, 0, e)
          : run(storage, options);
    }
  }

  private @Nullable RedoExtension pending() throws IOException {
    return RedoExtension.pendingIn(HeaderFile.readForCheck(storage)).orElse(null);
  }

  /// Returns the number of records. The order matters: an empty log means that nothing was lost,
  /// and a header must never name a log that is gone.
  int replay() throws IOException {
    HeaderArea area = HeaderFile.readForCheck(storage);
    RedoExtension pending = RedoExtension.pendingIn(area).orElse(null);
    if (pending == null) {
      return 0;
    }
    try (StoredRedoLog log = open(pending, FileAccess.READ_WRITE)) {
      if (log == null) {
        LayerLog.detachAndFreeLeaks(storage, pending.log());
        return 0;
      }
      if (!isReplayable(log, area.header())) {
        // After a failed flush, the stored index may use clusters that look leaked in the cache.
        LayerLog.detach(storage, pending.log());
        return 0;
      }
      List<RedoRecord> records = records(log);
      commit(records, log);
      log.clear();
      LayerLog.detachAndFreeLeaks(storage, pending.log());
      log.delete();
      return records.size();
    }
  }

  boolean discard() throws IOException {
    try {
      replay();
      return false;
    } catch (UnreplayedWritesException e) {
      RedoExtension pending = pending();
      if (pending != null) {
        LayerLog.detachAndFreeLeaks(storage, pending.log());
      }
      return true;
    }
  }

  private Result replayInMemory(HeaderArea area, RedoExtension pending) throws IOException {
    Result asStored = new Result(storage, area, 0, null);
    FileStorage file = LayerLog.fileOf(storage);
    if (file != null && ImageUse.isWrittenElsewhere(file)) {
      return asStored;
    }
    try (StoredRedoLog log = open(pending, FileAccess.READ_ONLY)) {
      if (log == null || log.isEmpty() || !isReplayable(log, area.header())) {
        return asStored;
      }
      List<RedoRecord> records = records(log);
      MemoryOverlay overlay = new MemoryOverlay(storage);
      apply(records, layerOn(overlay));
      overlay.seal();
      return new Result(overlay, HeaderFile.read(overlay), records.size(), null);
    } catch (ImageInUseException _) {
      return asStored;
    }
  }

  private static boolean isReplayable(StoredRedoLog log, Header header) {
    return !log.hasFailed() && !header.corrupt() && !header.dirty();
  }

  /// Null if no log applies: the host has rebooted, or the file is a copy.
  private @Nullable StoredRedoLog open(RedoExtension pending, FileAccess access)
      throws IOException {
    if (pending.boot() != logs.boot()) {
      if (pending.host() == logs.host()) {
        return null;
      }
      throw refusal("its redo log is on another host", null);
    }
    if (pending.inode() != LayerLog.keyOf(storage).inode()) {
      return null;
    }
    Path path = logs.path(pending.log());
    try {
      if (!isOwn(path, pending)) {
        return null;
      }
      if (ImageUse.of(path).written()) {
        throw new ImageInUseException(
            storage.name() + ": another process still writes to it. Stop that process");
      }
      return StoredRedoLog.open(path, pending.owner(), access);
    } catch (NoSuchFileException e) {
      throw refusal("its redo log " + path + " is missing", e);
    } catch (AccessDeniedException e) {
      throw refusal("its redo log belongs to user " + pending.owner(), e);
    } catch (StoredRedoLog.DamagedLogException e) {
      throw refusal("its redo log " + e.getMessage(), e);
    }
  }

  /// False for a copy that has the inode number of its original, as in a file system snapshot.
  private boolean isOwn(Path path, RedoExtension pending) throws IOException {
    try (StoredRedoLog log = StoredRedoLog.open(path, pending.owner(), FileAccess.READ_ONLY)) {
      return log.header().log().equals(pending.log())
          && log.header().file().equals(LayerLog.keyOf(storage));
    }
  }

  private List<RedoRecord> records(StoredRedoLog log) throws IOException {
    try {
      return log.records();
    } catch (StoredRedoLog.DamagedLogException e) {
      throw refusal("its redo log " + e.getMessage(), e);
    }
  }

  private void commit(List<RedoRecord> records, StoredRedoLog log) throws IOException {
    Qcow2Layer layer = layerOn(storage);
    try {
      apply(records, layer);
    } finally {
      if (layer.parts().flushOrder().redo().hasFlushFailed()) {
        log.markFailed();
      }
    }
  }

  /// The layer is never closed: after a failure nothing more may be written, and it owns nothing.
  private static Qcow2Layer layerOn(Storage target) throws IOException {
    Qcow2Options options =
        Qcow2Options.readWrite().withoutData().withPunchFreed(!(target instanceof MemoryOverlay));
    Storage handle = ForwardingStorage.handleOn(target);
    HeaderArea area = HeaderFile.read(handle);
    return new Qcow2Layer(
        new Result(handle, area, 0, null), area, DataAreas.open(handle, area, options), options);
  }

  private void apply(List<RedoRecord> records, Qcow2Layer layer) throws IOException {
    try {
      new RedoReplay(layer.parts(), layer.tree()).apply(records);
    } catch (UnreplayedWritesException e) {
      throw refusal(String.valueOf(e.getMessage()), e);
    }
    layer.parts().finish();
  }

  private UnreplayedWritesException refusal(String why, @Nullable Exception cause) {
    String message =
        ("%s was not closed and may have unflushed writes, but %s. Open it for writing on the host"
                + " and as the user that wrote it, or stop its clients and discard these writes:"
                + " qemu-img check -r leaks %1$s")
            .formatted(storage.name(), why);
    return cause == null
        ? new UnreplayedWritesException(message)
        : new UnreplayedWritesException(message, cause);
  }
}
