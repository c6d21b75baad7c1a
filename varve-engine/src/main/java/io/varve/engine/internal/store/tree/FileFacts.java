// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.store.tree;

import io.varve.engine.internal.store.pool.LayerFiles;
import io.varve.engine.model.SpaceView;
import io.varve.image.ExtentKind;
import io.varve.image.GuestOffset;
import io.varve.image.Layer;
import io.varve.image.LayerExtent;
import io.varve.image.qcow2.InternalSnapshot;
import io.varve.image.qcow2.LayerUsage;
import io.varve.image.qcow2.Qcow2Layer;
import io.varve.image.qcow2.SnapshotUsage;
import java.io.IOException;
import java.nio.file.Path;

/// Derives sizes and changes from a layer's index, without reading guest data.
public final class FileFacts {
  private FileFacts() {}

  /// The space used by a layer file, or [SpaceView#NONE] if it is unreadable.
  public static SpaceView space(Path file) {
    try (Qcow2Layer layer = LayerFiles.openToInspect(file)) {
      return space(layer);
    } catch (IOException _) {
      return SpaceView.NONE;
    }
  }

  public static SpaceView space(Qcow2Layer layer) throws IOException {
    LayerUsage usage = layer.usage();
    return new SpaceView(
        usage.dataBytes(), usage.indexBytes(), usage.fileBytes(), usage.allocatedBytes());
  }

  /// The space used by a compute snapshot. Only its exclusive bytes count as allocated.
  public static SpaceView space(Qcow2Layer layer, InternalSnapshot snapshot) throws IOException {
    SnapshotUsage usage = layer.snapshots().usage(snapshot);
    return new SpaceView(usage.dataBytes(), usage.indexBytes(), 0, usage.exclusiveBytes());
  }

  /// True if the layer maps any data or zeros.
  public static boolean holdsAnything(Layer layer) throws IOException {
    for (long at = 0; at < layer.size(); ) {
      LayerExtent extent = layer.lookup(GuestOffset.of(at), layer.size() - at);
      if (extent.kind() != ExtentKind.NONE) {
        return true;
      }
      at = extent.end();
    }
    return false;
  }

  /// True if two views of one image differ in size or mapping. Equal mappings imply equal data,
  /// because shared clusters are never written in place.
  public static boolean differ(Layer one, Layer other) throws IOException {
    if (one.size() != other.size()) {
      return true;
    }
    for (long at = 0; at < one.size(); ) {
      LayerExtent a = one.lookup(GuestOffset.of(at), one.size() - at);
      LayerExtent b = other.lookup(GuestOffset.of(at), one.size() - at);
      if (a.kind() != b.kind() || a.hostOffset() != b.hostOffset()) {
        return true;
      }
      at += Math.min(a.length(), b.length());
    }
    return false;
  }
}
