// SPDX-License-Identifier: Apache-2.0
package io.varve.image.qcow2;

import io.varve.image.qcow2.check.CheckOptions;
import io.varve.image.qcow2.check.CheckProgress;
import io.varve.image.qcow2.check.Qcow2Check;
import io.varve.image.qcow2.check.RepairMode;
import io.varve.image.qcow2.format.FeatureBits;
import io.varve.image.qcow2.format.Header;
import io.varve.image.qcow2.format.HeaderArea;
import io.varve.image.qcow2.format.RedoExtension;
import io.varve.image.qcow2.format.VarveIdentity;
import io.varve.image.qcow2.metadata.HeaderFields;
import io.varve.image.qcow2.redo.RedoHeader;
import io.varve.image.qcow2.redo.RedoLog;
import io.varve.image.storage.FileKey;
import io.varve.image.storage.FileStorage;
import io.varve.image.storage.Storage;
import io.varve.image.storage.internal.ForwardingStorage;
import java.io.Closeable;
import java.io.IOException;
import java.util.UUID;
import org.jspecify.annotations.Nullable;

/// The redo log of one open layer. The log exists before the header names it, and until the header
/// no longer does. Guarded by the layer's exclusive lock.
final class LayerLog implements Closeable {
  private final Qcow2Layer layer;
  private final RedoRecovery.Result recovered;
  private @Nullable RedoLog log;
  private @Nullable UUID id;
  private @Nullable String writeThrough;

  LayerLog(Qcow2Layer layer, RedoRecovery.Result recovered) {
    this.layer = layer;
    this.recovered = recovered;
  }

  RedoStatus status() {
    return new RedoStatus(recovered.replayed(), writeThrough);
  }

  /// Refuses to show an index that lacks acknowledged writes, or has some that a kill would lose.
  void requireReadable() throws IOException {
    if (recovered.refusal() != null) {
      throw recovered.refusal();
    }
    if (layer.writable()) {
      layer.parts().flushOrder().redo().requireRecoverable();
    }
  }

  /// Starts logging if the options ask for it. Falls back to write-through.
  void start(Qcow2Options options) throws IOException {
    Qcow2Options.Logging logging = options.logging();
    if (logging == null || !layer.writable()) {
      return;
    }
    if (options.writeRules().qemuLayout() || layer.storage().listens()) {
      throw new IllegalArgumentException("a redo log cannot be combined with QEMU's layout");
    }
    writeThrough = obstacle(layer.area());
    if (writeThrough == null) {
      attach(options.redoLogs(), logging.disk(), logging.ids().get());
    }
    layer.parts().flushOrder().redo().enable(log);
    layer.lock().beforeUnlock(layer.parts().flushOrder()::closeGap);
  }

  private @Nullable String obstacle(HeaderArea area) throws IOException {
    if (area.header().version() < 3) {
      return "qcow2 version 2 has no autoclear bits";
    }
    if (area.header().externalDataFile()) {
      return "it has an external data file";
    }
    if (layer.identity().filter(own -> own.role() != VarveIdentity.Role.ACTIVE).isPresent()) {
      return "it is frozen";
    }
    return RedoExtension.fits(area) ? null : "its header has no room for another extension";
  }

  private void attach(RedoLogs logs, UUID disk, UUID unique) throws IOException {
    FileStorage file = fileOf(layer.storage());
    String path = file == null ? layer.name() : file.path().toAbsolutePath().toString();
    FileKey key = keyOf(layer.storage());
    RedoExtension extension = logs.newLog(disk, unique, key);
    RedoHeader header = new RedoHeader(extension.log(), disk, logs.boot(), key, path);
    try {
      log = RedoLog.create(logs.path(extension.log()), header, logs.capacity());
    } catch (IOException e) {
      writeThrough = "its redo log cannot be created: " + e;
      return;
    }
    id = extension.log();
    try {
      layer.changeArea(extension::addTo);
    } catch (IOException | RuntimeException e) {
      // The header may name the log. The next opener finds it empty, or deletes it.
      close();
      throw e;
    }
  }

  /// Deletes the log. All changes are durable, and no more will be made.
  void finish() throws IOException {
    RedoLog finished = log;
    if (finished != null && id != null) {
      detach(layer.storage(), id);
      log = null;
      finished.delete();
    }
  }

  /// Leaves an unfinished log to the next opener.
  @Override
  public void close() throws IOException {
    if (log != null) {
      log.close();
    }
  }

  /// Clears the autoclear bit, durably, unless another writer has taken the layer over.
  static void detach(Storage storage, UUID log) throws IOException {
    detach(storage, log, 0);
  }

  /// Like [#detach], for the log of a crashed writer: also frees the clusters that it has leaked. A
  /// damaged layer is not repaired.
  static void detachAndFreeLeaks(Storage storage, UUID log) throws IOException {
    Header header = HeaderFile.readForCheck(storage).header();
    if (header.corrupt()
        || header.dirty()
        || !Qcow2Check.check(storage, CheckProgress.NONE).sound()) {
      detach(storage, log);
    } else if (detach(storage, log, FeatureBits.DIRTY)) {
      // The repair clears the dirty bit. If it is interrupted, the next writer repeats it.
      Qcow2Check.run(storage, CheckOptions.look().withRepair(RepairMode.LEAKS));
    }
  }

  /// Sets incompatible bits in the same sector write. Returns false if the header names another
  /// log.
  private static boolean detach(Storage storage, UUID log, long incompatible) throws IOException {
    HeaderArea area = HeaderFile.readForCheck(storage);
    if (RedoExtension.pendingIn(area).filter(named -> named.log().equals(log)).isPresent()) {
      Header header = area.header();
      new HeaderFields(storage, header, _ -> {})
          .writeFeatures(
              header.incompatible() | incompatible, header.autoclear() & ~FeatureBits.REDO);
      storage.flush();
      return true;
    }
    return false;
  }

  static @Nullable FileStorage fileOf(Storage storage) {
    if (storage instanceof ForwardingStorage forwarding) {
      return fileOf(forwarding.inner());
    }
    return storage instanceof FileStorage file ? file : null;
  }

  static FileKey keyOf(Storage storage) {
    FileStorage file = fileOf(storage);
    return file == null ? new FileKey(0, 0) : file.fileKey();
  }
}
