// SPDX-License-Identifier: Apache-2.0
package io.varve.image.qcow2.io;

import io.varve.image.qcow2.alloc.Loss;
import io.varve.image.qcow2.format.Geometry;
import io.varve.image.qcow2.format.L1Entry;
import io.varve.image.qcow2.metadata.EntryTable;
import java.io.IOException;

/// Makes the active state hold nothing, as after a commit: every table is given up whole, and the
/// file ends behind what is left. Under the layer's exclusive lock.
///
/// The tables' references go first and durably, then the counts fall, then the file becomes
/// shorter: a crash leaks at worst.
public final class Emptier {
  private final ImageParts parts;
  private final ActiveTree active;
  private final Geometry geometry;

  public Emptier(ImageParts parts, ActiveTree active) {
    this.parts = parts;
    this.active = active;
    this.geometry = parts.geometry();
  }

  /// Gives up every table, and with it what it refers to.
  public void empty() throws IOException {
    EntryTable l1 = active.map().l1();
    for (int i = 0; i < l1.size(); i++) {
      long table = L1Entry.offset(l1.get(i));
      if (table != 0) {
        dropClusters(i);
        l1.set(i, 0);
        parts.dropped().drop(geometry.hostCluster(table), 1, Loss.DELETED);
        parts.bound();
      }
    }
    parts.flushOrder().commit();
    parts.flushOrder().commitCounts();
    parts.cutTail();
  }

  /// All of a table or none: where it cannot be read to its end, it stays, with what it refers to.
  private void dropClusters(int l1Index) throws IOException {
    ClusterState[] states = new ClusterState[geometry.l2Entries()];
    long from = l1Index * geometry.bytesPerL2Table();
    for (int i = 0; i < states.length; i++) {
      states[i] = active.map().state(from + ((long) i << geometry.clusterBits()));
    }
    for (ClusterState state : states) {
      active.tables().dropHost(state, Loss.DELETED);
    }
  }
}
