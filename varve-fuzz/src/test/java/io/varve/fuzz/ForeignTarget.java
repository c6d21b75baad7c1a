// SPDX-License-Identifier: Apache-2.0
package io.varve.fuzz;

import io.varve.image.Layer;
import io.varve.image.LayerFormat;
import io.varve.image.WritableLayer;
import io.varve.image.foreign.FileContent;
import io.varve.image.foreign.ForeignCheck;
import io.varve.image.foreign.ForeignFormats;
import io.varve.image.storage.Storage;
import io.varve.image.storage.internal.MemoryStorage;
import java.io.IOException;
import java.util.List;

/// An image in a format other than qcow2, as [SparseFiles]. The second file is every extent.
abstract class ForeignTarget implements FuzzTarget {
  final QemuImages qemu;

  ForeignTarget(Sandbox sandbox) throws IOException {
    qemu = QemuImages.in(sandbox);
  }

  /// Repairs the checksums of a mutated image, and returns the format to open it with.
  abstract LayerFormat prepare(Storage image) throws IOException;

  static Seed seed(String name, byte[]... files) {
    return Seed.valid(name, SparseFiles.encode(files));
  }

  @Override
  public void run(byte[] input, Trial trial) throws IOException {
    List<MemoryStorage> files = SparseFiles.decode(input);
    LayerFormat format = prepare(files.getFirst());
    FileContent.of(files.getFirst());
    boolean[] writable = {true};
    trial.attempt(() -> {
      try (Layer layer = open(format, files, false)) {
        writable[0] = isWritable(layer);
        read(layer, trial);
      }
    });
    if (writable[0]) {
      try (Layer layer = open(format, files, true)) {
        if (layer instanceof WritableLayer target) {
          Layers.write(target);
        }
        Layers.read(layer);
      }
    }
  }

  /// False for the kinds of image that are only read.
  boolean isWritable(Layer layer) {
    return layer instanceof WritableLayer && layer.backing().isEmpty();
  }

  private static Layer open(LayerFormat format, List<MemoryStorage> files, boolean writable)
      throws IOException {
    return ForeignFormats.open(
        format,
        files.getFirst().reopen(!writable),
        _ -> files.get(1).reopen(!writable),
        _ -> {},
        !writable,
        writable);
  }

  static void read(Layer layer, Trial trial) throws IOException {
    if (ForeignFormats.encrypted(layer)) {
      ForeignFormats.unlock(layer, new byte[] {1});
    }
    trial.attempt(() -> ForeignCheck.cutShort(layer).ifPresent(trial::refused));
    trial.attempt(() -> ForeignCheck.run(layer, _ -> {}));
    Layers.read(layer);
  }
}
