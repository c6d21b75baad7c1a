// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.access.open;

import io.varve.engine.internal.access.attach.AutoclearBit;
import io.varve.engine.internal.store.pool.Fence;
import io.varve.engine.internal.store.pool.LayerFiles;
import io.varve.image.qcow2.Qcow2Layer;
import io.varve.image.qcow2.format.VarveIdentity;
import java.io.IOException;
import java.io.OutputStream;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.UUID;
import java.util.zip.CRC32C;
import java.util.zip.CheckedInputStream;
import org.jspecify.annotations.Nullable;

/// Recovery checks for a disk's previous active layer. After a crash, a VM may be started from the
/// old path, and its writes must not be lost.
public final class OldLayer {
  /// The stamp of a layer that is not watched. An earlier release that recovers the intent takes it
  /// for a changed layer, and rolls back too.
  public static final String UNWATCHED = "unwatched";

  private static final String SEALED = "sealed";
  private static final String CHECKSUM = "crc32c ";

  private OldLayer() {}

  /// Prepares to detect writes to an active layer, and returns the stamp for the intent. It seals
  /// the layer. Version 2 of qcow2 has no seal, so its stamp is a checksum of the file.
  ///
  /// @throws io.varve.image.ImageInUseException if another program has the layer open
  public static String watch(Path file) throws IOException {
    return AutoclearBit.SEAL.set(file) ? SEALED : checksum(file);
  }

  /// True if [#watch] returned this stamp. Earlier releases stored a modification time.
  public static boolean isWatched(@Nullable String stamp) {
    return stamp != null && (stamp.equals(SEALED) || stamp.startsWith(CHECKSUM));
  }

  /// True if the stamp proves that no other program has written to the layer.
  public static boolean isUnwritten(Path file, @Nullable String stamp) throws IOException {
    return SEALED.equals(stamp)
        ? AutoclearBit.SEAL.isSet(file)
        : isWatched(stamp) && checksum(file).equals(stamp);
  }

  private static String checksum(Path file) throws IOException {
    try (CheckedInputStream in = new CheckedInputStream(Files.newInputStream(file), new CRC32C())) {
      in.transferTo(OutputStream.nullOutputStream());
      return CHECKSUM + in.getChecksum().getValue();
    }
  }

  /// True if the layer exists and its header marks it as active.
  public static boolean isActive(Path file) throws IOException {
    return Files.exists(file)
        && LayerFiles.identity(file)
            .filter(own -> own.role() == VarveIdentity.Role.ACTIVE)
            .isPresent();
  }

  /// True if a VM may have written to the layer: it is active and the stamp does not exclude that,
  /// or it is frozen and its seal is broken. Freezing does not stop a VM that runs as root.
  public static boolean mayBeWritten(Path file, @Nullable String stamp) throws IOException {
    if (!Files.exists(file)) {
      return false;
    }
    if (isActive(file)) {
      return !isUnwritten(file, stamp);
    }
    try (Qcow2Layer layer = LayerFiles.openToInspect(file)) {
      return layer.isWorkedWith();
    }
  }

  /// Makes the layer active and writable again, if it exists.
  public static void thaw(Path file, UUID layer) throws IOException {
    if (!Files.exists(file)) {
      return;
    }
    LayerFiles.relabel(file, layer, VarveIdentity::asActive);
    Fence.setWritable(file, true);
  }
}
