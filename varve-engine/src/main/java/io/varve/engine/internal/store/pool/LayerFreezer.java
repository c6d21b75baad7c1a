// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.store.pool;

import io.varve.image.qcow2.Qcow2Layer;
import io.varve.image.qcow2.format.VarveIdentity;
import io.varve.image.storage.FileStorage;
import io.varve.image.storage.LockMode;
import io.varve.image.storage.internal.ForwardingStorage;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.file.Path;
import java.util.UUID;
import java.util.function.UnaryOperator;

/// Freezes a layer that a VM has just switched away from. Its new header and its new mode share one
/// flush.
public final class LayerFreezer extends ForwardingStorage {
  private final Path file;
  private boolean written;

  /// True once the header is being changed. A repair may precede that.
  private boolean last;

  private LayerFreezer(FileStorage open) {
    super(open);
    this.file = open.path();
  }

  /// Gives the layer a frozen role, then removes its write permission. Returns its virtual size.
  /// After a crash, the mode does not prove that the header is durable.
  public static long freeze(Path file, UUID id, UnaryOperator<VarveIdentity> role)
      throws IOException {
    LayerFreezer storage = new LayerFreezer(LayerFiles.unfrozen(file, LockMode.FILLER));
    return CloseQuietly.by(
        Qcow2Layer.open(storage, LayerFiles.readWrite().withRequireWhole(true)),
        layer -> {
          VarveIdentity frozen = role.apply(LayerFiles.requireLayer(layer, id));
          storage.last = true;
          layer.setIdentity(frozen);
          return layer.size();
        });
  }

  @Override
  public void write(long position, ByteBuffer src) throws IOException {
    written = true;
    super.write(position, src);
  }

  @Override
  public void flush() throws IOException {
    if (!last) {
      super.flush();
    } else if (written) {
      // Flushes the data too.
      LayerFiles.freeze(file);
    }
    written = false;
  }
}
