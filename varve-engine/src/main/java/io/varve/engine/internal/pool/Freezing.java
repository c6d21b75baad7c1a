// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.pool;

import io.varve.image.qcow2.Qcow2Layer;
import io.varve.image.qcow2.format.VarveIdentity;
import io.varve.image.storage.FileStorage;
import io.varve.image.storage.ForwardingStorage;
import io.varve.image.storage.LockMode;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.file.Path;
import java.util.UUID;
import java.util.function.UnaryOperator;

/// The file of a layer that a VM has just left. Its new header and its new mode share one flush.
public final class Freezing extends ForwardingStorage {
  private final Path file;
  private boolean written;

  /// True from the change of the header on. A repair may come before it.
  private boolean last;

  private Freezing(FileStorage open) {
    super(open);
    this.file = open.path();
  }

  /// Gives the layer a frozen role, then takes the permission to write from its file. Returns the
  /// size of its disk. After a crash the mode is no proof of a durable header.
  public static long freeze(Path file, UUID id, UnaryOperator<VarveIdentity> role)
      throws IOException {
    Freezing storage = new Freezing(LayerFiles.unfrozen(file, LockMode.FILLER));
    return Served.by(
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
