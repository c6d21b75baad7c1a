// SPDX-License-Identifier: Apache-2.0
package io.varve.image.chain;

import io.varve.image.BackingChainException;
import io.varve.image.BackingReference;
import io.varve.image.ImageException;
import io.varve.image.ImageException.Obstacle;
import io.varve.image.Layer;
import io.varve.image.LayerFormat;
import io.varve.image.qcow2.Qcow2Layer;
import io.varve.image.qcow2.format.VarveIdentity;
import io.varve.image.storage.FileState;
import java.io.IOException;
import java.nio.file.NoSuchFileException;
import java.nio.file.Path;
import java.util.UUID;
import org.jspecify.annotations.Nullable;

/// Reopens a frozen layer, and compares its file identity, size and modification time with those
/// that the map was built from. It was unlocked while closed, so another process may have changed
/// it.
///
/// - A different file or a different layer is an error.
/// - The same layer with modified content is opened, and [Reopened#changed] requests a rebuild of
///   the map. This happens during a merge that the chain has not been notified of, and does not
///   affect the disk's content.
final class Reopener {
  private final LayerOpening opening;
  private final Path path;
  private final LayerFormat format;
  private final Path namedBy;
  private final @Nullable BackingReference named;
  private @Nullable FileState expected;
  private @Nullable UUID layerId;

  /// @param namedBy the layer above
  /// @param named its overlay's reference, to check with the gate; null if already checked
  /// @param expected the file state that the map was built from; null to accept the state at the
  ///   next open
  Reopener(
      LayerOpening opening,
      Path path,
      LayerFormat format,
      Path namedBy,
      @Nullable BackingReference named,
      @Nullable FileState expected) {
    this.opening = opening;
    this.path = path;
    this.format = format;
    this.namedBy = namedBy;
    this.named = named;
    this.expected = expected;
  }

  /// Opens the same file in a new slot, after a merge into it.
  LayerSlot renewed(Reopener upper) throws IOException {
    return opening.openFrozen(path, format, upper.namedBy);
  }

  /// Accepts the file's current state after a merge has rewritten its header. The caller holds the
  /// slot's lock.
  void headerChanged() throws IOException {
    FileState before = expected;
    FileState now = FileState.of(path);
    if (before != null && before.key().equals(now.key())) {
      expected = now;
    }
  }

  /// Records the ID of the open layer.
  Reopener knowing(Layer layer) throws IOException {
    layerId = idOf(layer);
    return this;
  }

  /// @param changed the map is out of date for this layer
  record Reopened(Layer layer, boolean changed) {}

  /// Under the slot's lock.
  Reopened open() throws IOException {
    LayerOpening.Opened opened = openFile();
    Layer layer = opened.layer();
    try {
      return new Reopened(layer, requireSame(layer, opened.state()));
    } catch (IOException | RuntimeException e) {
      layer.close();
      throw e;
    }
  }

  private LayerOpening.Opened openFile() throws IOException {
    Path file = named == null ? path : opening.options().gate().admit(namedBy, named);
    try {
      return opening.open(file, format, namedBy);
    } catch (NoSuchFileException e) {
      throw missing(path, namedBy, e);
    }
  }

  static BackingChainException missing(Path path, Path namedBy, IOException cause) {
    return ImageException.because(
        Obstacle.MISSING_BACKING_FILE,
        new BackingChainException(
            "%s: its backing file %s is missing; restore it, or name the right one with a rebase"
                .formatted(namedBy, path),
            cause));
  }

  /// Fails if this is a different layer. Returns true if the file has been modified.
  private boolean requireSame(Layer layer, FileState found) throws IOException {
    FileState before = expected == null ? found : expected;
    UUID id = idOf(layer);
    boolean same = found.equals(before);
    if (!same && (!found.key().equals(before.key()) || (layerId != null && !layerId.equals(id)))) {
      throw new BackingChainException(
          ("%s: its backing file %s was replaced while the chain was open; restore the"
                      + " right file and")
                  .formatted(namedBy, path)
              + " open the disk again");
    }
    expected = found;
    layerId = id;
    return !same;
  }

  /// The layer ID in the header; null for an image without a Varve identity.
  private static @Nullable UUID idOf(Layer layer) throws IOException {
    return layer instanceof Qcow2Layer qcow2
        ? qcow2.identity().map(VarveIdentity::layerId).orElse(null)
        : null;
  }
}
