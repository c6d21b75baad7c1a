// SPDX-License-Identifier: Apache-2.0
package io.varve.image.op.internal;

import io.varve.image.ExtentKind;
import io.varve.image.GuestOffset;
import io.varve.image.op.internal.MergedLayers.Answer;
import io.varve.image.op.internal.MergedLayers.Part;
import io.varve.image.qcow2.Qcow2Intake;
import io.varve.image.qcow2.Qcow2Layer;
import java.io.IOException;
import java.util.List;

/// Determines which layers of a [ClusterMerge] can be the keeper, and how much data each choice
/// would copy, in one pass over their indexes for each cluster size among them.
public final class KeeperChoice {
  private final List<Qcow2Layer> topFirst;
  private final boolean[] possible;
  private final long[] moved;
  private int lowest;

  private KeeperChoice(List<Qcow2Layer> topFirst) {
    this.topFirst = topFirst;
    this.possible = new boolean[topFirst.size()];
    this.moved = new long[topFirst.size()];
    this.lowest = topFirst.size() - 1;
  }

  /// @param topFirst for which [ClusterMerge#possible] holds
  /// @param beneath the virtual size of the backing chain below these layers; 0 if there is none
  public static KeeperChoice of(List<Qcow2Layer> topFirst, long beneath) throws IOException {
    return of(topFirst, beneath, KnownHoles.NONE);
  }

  /// Like [#of(List, long)], for an estimate.
  public static KeeperChoice of(List<Qcow2Layer> topFirst, long beneath, KnownHoles holes)
      throws IOException {
    KeeperChoice choice = new KeeperChoice(List.copyOf(topFirst));
    for (int i = 0; i < topFirst.size(); i++) {
      choice.possible[i] = choice.canReplaceTop(i);
    }
    for (int cluster : topFirst.stream().mapToInt(Qcow2Layer::clusterSize).distinct().toArray()) {
      choice.walk(new MergedLayers<>(choice.topFirst, holes), cluster, beneath);
    }
    return choice;
  }

  /// A lower layer can replace the top one if it has the same size and no internal snapshots.
  private boolean canReplaceTop(int index) throws IOException {
    Qcow2Layer layer = topFirst.get(index);
    Qcow2Layer top = topFirst.getFirst();
    return index == 0
        || (layer.size() == top.size()
            && layer.info().version() >= 3
            && layer.info().snapshots() == 0);
  }

  /// Evaluates the keepers with this cluster size.
  private void walk(MergedLayers<Qcow2Layer> layers, int cluster, long beneath) throws IOException {
    Stride stride = new Stride(cluster, layers.size());
    for (long at = 0; at < layers.size(); ) {
      Answer answer = layers.at(at, stride.ahead(at), 0);
      long whole = stride.whole(at, answer.length());
      if (whole == 0) {
        whole = addParts(layers, layers.parts(at, cluster), cluster, beneath);
      } else if (isCompressedCluster(answer, cluster)) {
        add(
            cluster,
            answer.holder(),
            Qcow2Intake.compressedBytes(GuestOffset.of(at), topFirst.get(answer.holder())));
        // Compressed clusters only move up. Nothing is freed in the keeper then, so they are packed
        // densely.
        lowest = Math.min(lowest, answer.holder());
      } else if (answer.kind() == ExtentKind.DATA || answer.kind() == ExtentKind.COMPRESSED) {
        add(cluster, answer.holder(), Math.ceilDiv(whole, cluster) * cluster);
      }
      at += whole;
    }
  }

  private boolean isCompressedCluster(Answer answer, int cluster) {
    return answer.kind() == ExtentKind.COMPRESSED
        && topFirst.get(answer.holder()).clusterSize() == cluster;
  }

  private void add(int cluster, int holder, long bytes) {
    for (int i = 0; i < moved.length; i++) {
      moved[i] += i == holder || topFirst.get(i).clusterSize() != cluster ? 0 : bytes;
    }
  }

  private long addParts(
      MergedLayers<Qcow2Layer> layers, List<Part> parts, int cluster, long beneath)
      throws IOException {
    for (Part part : parts) {
      if (isCompressedCluster(part.answer(), cluster)) {
        // Readers that already have the file open would still need the compressed bytes.
        possible[part.answer().holder()] = false;
      }
    }
    long start = parts.getFirst().at();
    long end = parts.getLast().end();
    // All layers that are unallocated here have the same cost, so compute it once with subclusters
    // and once without.
    long[] lacking = {-1, -1};
    for (int i = 0; i < moved.length; i++) {
      if (!possible[i] || topFirst.get(i).clusterSize() != cluster) {
        continue;
      }
      boolean hole = layers.isHole(i, start, end);
      int kind = topFirst.get(i).subclusterSize() < topFirst.get(i).clusterSize() ? 1 : 0;
      long weight =
          hole && lacking[kind] >= 0
              ? lacking[kind]
              : PartedCluster.of(layers, parts, i, beneath).weight();
      if (hole) {
        lacking[kind] = weight;
      }
      moved[i] += weight;
    }
    return end - start;
  }

  /// True if this layer can be the keeper.
  public boolean possible(int index) {
    return possible[index] && index <= lowest;
  }

  /// Returns the index of the keeper that requires the least copying.
  public int cheapest() {
    return cheapest(0);
  }

  /// Like [#cheapest()], with a preference for the top layer.
  ///
  /// @param more the extra bytes of copying that are accepted to keep the top layer
  public int cheapest(long more) {
    int best = 0;
    for (int i = 1; i < moved.length; i++) {
      best = possible(i) && moved[i] < moved[best] ? i : best;
    }
    return moved[0] - moved[best] <= more ? 0 : best;
  }
}
