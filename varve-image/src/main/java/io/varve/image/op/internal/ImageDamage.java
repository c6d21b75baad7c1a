// SPDX-License-Identifier: Apache-2.0
package io.varve.image.op.internal;

import io.varve.image.CorruptImageException;
import io.varve.image.ExtentKind;
import io.varve.image.GuestOffset;
import io.varve.image.Layer;
import io.varve.image.LayerExtent;
import io.varve.image.chain.Chain;
import io.varve.image.foreign.ForeignCheck;
import io.varve.image.qcow2.Qcow2Layer;
import io.varve.image.qcow2.check.CheckReport;
import io.varve.image.qcow2.check.Qcow2Check;
import io.varve.image.storage.Storage;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.util.Optional;
import org.jspecify.annotations.Nullable;

/// Checks the metadata and the length of each file of a chain. What a crash leaves behind is no
/// damage: leaked clusters, bitmaps that are in use, and the stale refcounts of a dirty image.
///
/// **Threads.** Static methods without state. Nothing may write to the files meanwhile.
public final class ImageDamage {
  private ImageDamage() {}

  /// Describes the first damage, as a clause that starts with its file. Writes nothing.
  ///
  /// @param withData false if the chain was opened for its metadata only
  public static Optional<String> find(Chain chain, boolean withData) throws IOException {
    for (Layer layer : chain.layers()) {
      String damage = layer instanceof Qcow2Layer qcow2 ? qcow2(qcow2, withData) : other(layer);
      if (damage != null) {
        return Optional.of(layer.name() + " " + damage);
      }
    }
    return Optional.empty();
  }

  private static @Nullable String other(Layer layer) throws IOException {
    if (layer.size() == 0) {
      return "is empty";
    }
    if (ForeignCheck.cutShort(layer).isPresent()) {
      return "is truncated";
    }
    return ForeignCheck.knows(layer)
        ? errors(ForeignCheck.run(layer, _ -> {}).corruptions())
        : null;
  }

  private static @Nullable String errors(long count) {
    return count == 0
        ? null
        : "is damaged: its metadata has " + count + (count == 1 ? " error" : " errors");
  }

  private static @Nullable String qcow2(Qcow2Layer layer, boolean withData) throws IOException {
    if (layer.info().corrupt()) {
      return "is marked as corrupt";
    }
    if (layer.size() == 0) {
      return "is empty";
    }
    try {
      CheckReport report = Qcow2Check.checkAfterCrash(layer.storage());
      if (!report.sound()) {
        return errors(Math.max(1, report.corruptions() + report.checkErrors()));
      }
      return isTruncated(layer, withData) ? "is truncated" : null;
    } catch (CorruptImageException e) {
      return "is damaged: " + e.getMessage();
    }
  }

  /// The check accepts a partial last cluster, and does not look at an external data file.
  private static boolean isTruncated(Qcow2Layer layer, boolean withData) throws IOException {
    long end = 0;
    LayerExtent lastCompressed = null;
    for (long at = 0; at < layer.size(); ) {
      LayerExtent extent = layer.lookup(GuestOffset.of(at), layer.size() - at);
      if (extent.kind() == ExtentKind.DATA) {
        end = Math.max(end, extent.hostOffset() + extent.length());
      } else if (extent.kind() == ExtentKind.COMPRESSED
          && (lastCompressed == null || extent.hostOffset() > lastCompressed.hostOffset())) {
        lastCompressed = extent;
      }
      at = extent.end();
    }
    if (lastCompressed != null && withData) {
      // Only its decompression shows where it ends.
      layer.readHeld(GuestOffset.of(lastCompressed.start()), ByteBuffer.allocate(1));
    }
    Storage file = layer.info().externalDataFile() ? layer.mappedStorage() : layer.storage();
    return file != null && end > file.size();
  }
}
