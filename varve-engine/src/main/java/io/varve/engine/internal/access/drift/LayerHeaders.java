// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.access.drift;

import io.varve.engine.internal.store.pool.PoolDirectory;
import io.varve.image.qcow2.format.HeaderArea;
import io.varve.image.qcow2.format.Qcow2FormatException;
import io.varve.image.qcow2.format.VarveIdentity;
import io.varve.image.storage.FileAccess;
import io.varve.image.storage.FileStorage;
import io.varve.image.storage.LockMode;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.file.NoSuchFileException;
import java.nio.file.Path;
import java.util.Objects;
import java.util.Optional;
import java.util.UUID;

/// Reads qcow2 headers without taking an image lock.
public final class LayerHeaders {
  private static final int USUAL = 4096;
  private static final int LARGEST = 2 << 20;

  private LayerHeaders() {}

  /// Empty for a file that is missing, damaged or of another format. Other checks report those.
  public static Optional<HeaderArea> read(Path file) throws IOException {
    try (FileStorage storage = FileStorage.open(file, FileAccess.READ_ONLY, LockMode.NONE)) {
      HeaderArea header = HeaderArea.parseStart(start(storage, USUAL));
      header = header == null ? HeaderArea.parse(start(storage, LARGEST)) : header;
      // This verifies the identity's checksum.
      var _ = header.identity();
      return Optional.of(header);
    } catch (NoSuchFileException | Qcow2FormatException _) {
      return Optional.empty();
    }
  }

  private static ByteBuffer start(FileStorage storage, int length) throws IOException {
    ByteBuffer bytes = ByteBuffer.allocate(length);
    storage.read(0, bytes);
    return bytes.flip();
  }

  /// True if another program has given a layer another backing file, or replaced it by an image of
  /// its own.
  public static boolean isRewritten(Path layer) throws IOException {
    HeaderArea header = read(layer).orElse(null);
    if (header == null) {
      return false;
    }
    VarveIdentity own = header.identity().orElse(null);
    UUID parent = own == null ? null : own.parentId();
    return own == null
        || !Objects.equals(
            header.backingName(), parent == null ? null : PoolDirectory.fileName(parent));
  }

  public static boolean hasSnapshots(Path file) throws IOException {
    return read(file).filter(area -> area.header().snapshotCount() > 0).isPresent();
  }
}
