// SPDX-License-Identifier: Apache-2.0
package io.varve.image.foreign;

import io.varve.image.ExtentKind;
import io.varve.image.Layer;
import io.varve.image.LayerExtent;
import java.io.IOException;
import java.util.BitSet;
import java.util.Optional;
import java.util.function.Consumer;
import org.jspecify.annotations.Nullable;

/// Checks a VMDK, VDI or VHDX image, with the verdicts of `qemu-img check`.
///
/// **Threads.** A static method without state.
public final class ForeignCheck {
  /// Each missing entry of a VDI's map is a finding, and a header can claim 500 million.
  private static final int MAX_MISSING_BLOCKS = 1 << 16;

  private ForeignCheck() {}

  /// The result of a check.
  ///
  /// @param failure the `strerror` text of the error that aborted the check, or null
  public record Result(long corruptions, @Nullable String failure) {}

  /// True if QEMU checks images of this layer's format.
  public static boolean knows(Layer layer) {
    return layer instanceof VmdkLayer || layer instanceof VdiLayer || layer instanceof VhdxLayer;
  }

  /// The number of repairs made when the image was opened for writing. Replaying a VHDX log counts
  /// as one.
  public static int repaired(Layer layer) {
    return layer instanceof VhdxLayer vhdx && vhdx.replayed() ? 1 : 0;
  }

  /// Reads, and never writes.
  ///
  /// @param layer a layer for which [#knows] is true
  /// @param listener receives one line for each finding
  public static Result run(Layer layer, Consumer<String> listener) throws IOException {
    if (layer instanceof VmdkLayer vmdk) {
      return vmdk(vmdk, listener);
    }
    if (layer instanceof VdiLayer vdi) {
      return vdi(vdi, listener);
    }
    return new Result(layer instanceof VhdxLayer vhdx ? vhdx.lostBlocks() : 0, null);
  }

  /// Detects a truncated image. Returns a one-line description of a structure that its tables place
  /// beyond the end of the file, where it would read as zeros, as in QEMU. Empty if nothing is
  /// missing, and for formats that fail to open when truncated.
  public static Optional<String> cutShort(Layer layer) throws IOException {
    if (layer instanceof VdiLayer vdi) {
      return Optional.ofNullable(vdi.lost());
    }
    if (layer instanceof VmdkLayer vmdk) {
      for (VmdkExtent extent : vmdk.extents()) {
        String lost = extent.lost();
        if (lost != null) {
          return Optional.of(lost);
        }
      }
    }
    return layer instanceof ForeignLayer read && read.tableEnd(0) > 0
        ? Optional.ofNullable(beyondEnd(read))
        : Optional.empty();
  }

  /// Only the start of a block must be inside the file, because the last block's trailing zeros may
  /// be omitted.
  private static @Nullable String beyondEnd(ForeignLayer layer) throws IOException {
    long length = (layer.storage().size() + 511) & -512L;
    for (long at = 0; at < layer.size(); ) {
      LayerExtent piece = layer.piece(at, layer.size() - at);
      long table = layer.tableEnd(at);
      boolean stored = piece.kind() == ExtentKind.DATA || piece.kind() == ExtentKind.COMPRESSED;
      if (table > length || stored && piece.hostOffset() >= length) {
        return "%s ends at %d, before what it holds of guest offset %d at %d"
            .formatted(layer.name(), length, at, Math.max(table, piece.hostOffset()));
      }
      at = piece.end();
    }
    return null;
  }

  /// Checks that every grain starts inside its file. Stops at the first error.
  private static Result vmdk(VmdkLayer layer, Consumer<String> listener) throws IOException {
    for (VmdkExtent extent : layer.extents()) {
      long file = extent.file().size();
      long at = extent.end() - extent.size();
      while (at < extent.end()) {
        LayerExtent piece;
        try {
          piece = extent.piece(at, extent.end() - at);
        } catch (IOException e) {
          listener.accept("ERROR: could not get cluster_offset for sector " + at / 512);
          return new Result(1, "Invalid argument");
        }
        boolean stored = piece.kind() == ExtentKind.DATA || piece.kind() == ExtentKind.COMPRESSED;
        if (stored && piece.hostOffset() >= file) {
          listener.accept("ERROR: cluster offset for sector " + at / 512 + " points after EOF");
          return new Result(1, "Invalid argument");
        }
        at = piece.end();
      }
    }
    return new Result(0, null);
  }

  private static Result vdi(VdiLayer layer, Consumer<String> listener) throws IOException {
    if (layer.blocksBeyondFile() > MAX_MISSING_BLOCKS) {
      listener.accept("ERROR: the block map is far beyond the end of the file");
      return new Result(1, "Invalid argument");
    }
    BitSet used = new BitSet();
    long corruptions = 0;
    long found = 0;
    for (long block = 0; block < layer.blocks(); block++) {
      long number = layer.number(block);
      if (number >= VdiLayer.NO_BLOCK) {
        continue;
      }
      if (number >= layer.blocks()) {
        listener.accept("ERROR: block index " + block + " too large, is " + number);
        corruptions++;
        continue;
      }
      found++;
      if (used.get((int) number)) {
        listener.accept("ERROR: block index " + number + " also used by " + number);
        corruptions++;
      }
      used.set((int) number);
    }
    if (found != layer.allocatedBlocks()) {
      listener.accept(
          "ERROR: allocated blocks mismatch, is "
              + found
              + ", should be "
              + layer.allocatedBlocks());
      corruptions++;
    }
    return new Result(corruptions, null);
  }
}
