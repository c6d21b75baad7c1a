// SPDX-License-Identifier: Apache-2.0
package io.varve.image.op.internal;

import io.varve.image.ExtentKind;
import io.varve.image.GuestOffset;
import io.varve.image.LayerExtent;
import io.varve.image.op.internal.MergedLayers.Answer;
import io.varve.image.op.internal.MergedLayers.Part;
import io.varve.image.qcow2.Qcow2Layer;
import java.io.IOException;
import java.util.ArrayList;
import java.util.List;

/// A cluster whose data comes from different layers or places, and the parts of it that a merge's
/// keeper lacks.
///
/// @param start guest offset of the cluster
/// @param length its bytes, fewer at the end of the disk
/// @param parts all parts of the cluster
/// @param missing the parts to copy into the keeper or mark as zero
/// @param whole the whole cluster must be written, because the keeper has it compressed, has
///   neither subclusters nor data there, or lacks only part of a subcluster
record PartedCluster(long start, int length, List<Part> parts, List<Part> missing, boolean whole) {

  /// @param beneath the virtual size of the backing chain below the merged layers
  static PartedCluster of(
      MergedLayers<Qcow2Layer> layers, List<Part> parts, int keeper, long beneath)
      throws IOException {
    Qcow2Layer target = layers.topFirst().get(keeper);
    long start = parts.getFirst().at();
    int length = (int) (parts.getLast().end() - start);
    List<Part> missing = new ArrayList<>();
    for (Part part : parts) {
      Answer answer = part.answer();
      boolean others = answer.holder() != keeper && answer.holder() != MergedLayers.NOBODY;
      if (others && (!answer.zero() || shows(target, part.at(), part.end(), beneath))) {
        missing.add(part);
      }
    }
    boolean whole = false;
    if (!missing.isEmpty()) {
      ExtentKind own = target.lookup(GuestOffset.of(start), length).kind();
      boolean subclusters = target.subclusterSize() < target.clusterSize();
      whole =
          own == ExtentKind.COMPRESSED
              || (subclusters ? splitsSubcluster(layers, target, missing) : own != ExtentKind.DATA);
    }
    return new PartedCluster(start, length, parts, missing, whole);
  }

  /// True if a layer with smaller subclusters makes a part begin or end inside one of the keeper's.
  private static boolean splitsSubcluster(
      MergedLayers<Qcow2Layer> layers, Qcow2Layer target, List<Part> missing) {
    int unit = target.subclusterSize();
    for (Part part : missing) {
      if (part.at() % unit != 0 || (part.end() % unit != 0 && part.end() != layers.size())) {
        return ClusterMerge.needsBelow(layers.topFirst(), target);
      }
    }
    return false;
  }

  /// True if the range could read as non-zero through only the keeper and its backing chain.
  static boolean shows(Qcow2Layer target, long from, long end, long beneath) throws IOException {
    for (long at = from; at < end; ) {
      LayerExtent own = target.lookup(GuestOffset.of(at), end - at);
      boolean shows =
          switch (own.kind()) {
            case DATA, COMPRESSED -> true;
            case ZERO, ZERO_ALLOCATED -> false;
            case NONE -> at < beneath;
          };
      if (shows) {
        return true;
      }
      at = own.end();
    }
    return false;
  }

  /// Bytes that are put into the keeper.
  long weight() {
    if (whole) {
      return length;
    }
    return missing.stream().filter(part -> !part.answer().zero()).mapToLong(Part::length).sum();
  }
}
