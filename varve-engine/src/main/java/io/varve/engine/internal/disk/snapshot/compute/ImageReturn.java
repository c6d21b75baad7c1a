// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.disk.snapshot.compute;

import io.varve.engine.internal.access.open.NewImage;
import io.varve.engine.internal.access.open.OldLayer;
import io.varve.engine.internal.store.journal.Args;
import io.varve.engine.internal.store.pool.LayerFiles;
import io.varve.image.qcow2.Qcow2Layer;
import java.io.IOException;
import java.nio.file.Path;

/// The state of an image after an interrupted revert to one of its compute snapshots.
enum ImageReturn {
  /// The image is unchanged.
  NOT_BEGUN,
  /// The image must be repaired and reverted again.
  HALFWAY,
  /// The disk has the snapshot's content.
  BACK,
  /// A VM may have written to the disk since, and those writes must not be lost.
  WORKED_WITH;

  /// The intent's flag for a disk that had the snapshot's content before the operation.
  static final String AT_SNAPSHOT = "atSnapshot";

  static ImageReturn of(Path file, Args intent) throws IOException {
    String stamp = intent.textOrNull("stamp");
    try (Qcow2Layer layer = LayerFiles.openToInspect(file)) {
      if (layer.info().dirty()) {
        // A VM with lazy refcounts sets the flag too.
        return OldLayer.isWatched(stamp) && !OldLayer.isUnwritten(file, stamp)
            ? WORKED_WITH
            : HALFWAY;
      }
      if (isAt(layer, intent.text("name"))) {
        return intent.flag(AT_SNAPSHOT) ? NOT_BEGUN : BACK;
      }
      return OldLayer.isUnwritten(file, stamp) ? NOT_BEGUN : WORKED_WITH;
    }
  }

  static boolean isAt(Qcow2Layer layer, String snapshot) throws IOException {
    return layer.snapshots().isDisk(NewImage.of(layer).named(snapshot));
  }
}
