// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.disk.space;

import java.util.Arrays;
import java.util.BitSet;
import java.util.PriorityQueue;

/// Computes which nodes of a layer tree read which data, in one sweep over the guest offsets.
///
/// Nodes are numbered in preorder, so a subtree is the range from `node` to `end[node]`. Between
/// two run boundaries, the set of *holders*, the layers that map the range, is constant. A holder's
/// readers are the live nodes in its subtree, minus those in the subtrees of other holders within
/// it. With prefix sums, this costs one step per holder regardless of the number of nodes.
///
/// Single use, and not thread-safe.
public final class SpaceSweep {
  private final int nodes;
  private final int[] end;
  private final int[] liveBefore;
  private final long[] sumBefore;
  private final LayerRuns[] runs;
  private final int focus;

  private final int[] run;
  private final BitSet holding;
  private final int[] holders;
  private final int[] nearest;
  private final int[] readers;
  private final long[] reader;
  private final int[] open;
  private final long[] stored;

  private final long[] referencedSteps;
  private final int[] sharingSteps;

  /// The unreferenced bytes in each layer.
  public final long[] dead;

  /// For each node, the bytes that only it reads.
  public final long[] exclusive;

  /// For each node, the bytes that it reads.
  public final long[] referenced;

  /// The nodes that share data with the focus node.
  public final BitSet sharing;

  /// The bytes that have several readers, counted once.
  public long shared;

  /// @param end the exclusive end of each node's subtree
  /// @param live the nodes that count as readers: disks and snapshots, but not retired layers
  /// @param runs each node's mapped ranges
  /// @param focus the node for which to compute [#sharing], or -1
  SpaceSweep(int[] end, BitSet live, LayerRuns[] runs, int focus) {
    this.nodes = end.length;
    this.end = end;
    this.runs = runs;
    this.focus = focus;
    this.run = new int[nodes];
    this.holding = new BitSet(nodes);
    this.holders = new int[nodes];
    this.nearest = new int[nodes];
    this.readers = new int[nodes];
    this.reader = new long[nodes];
    this.open = new int[nodes];
    this.stored = new long[nodes];
    this.liveBefore = new int[nodes + 1];
    this.sumBefore = new long[nodes + 1];
    for (int i = 0; i < nodes; i++) {
      liveBefore[i + 1] = liveBefore[i] + (live.get(i) ? 1 : 0);
      sumBefore[i + 1] = sumBefore[i] + (live.get(i) ? i : 0);
    }
    this.referencedSteps = new long[nodes + 1];
    this.sharingSteps = new int[nodes + 1];
    this.dead = new long[nodes];
    this.exclusive = new long[nodes];
    this.referenced = new long[nodes];
    this.sharing = new BitSet(nodes);
  }

  /// A node's next run boundary.
  private record Edge(long at, int node) implements Comparable<Edge> {
    @Override
    public int compareTo(Edge other) {
      return Long.compare(at, other.at);
    }
  }

  /// Runs the sweep.
  SpaceSweep run() {
    PriorityQueue<Edge> edges = new PriorityQueue<>();
    for (int i = 0; i < nodes; i++) {
      if (runs[i].count() > 0) {
        edges.add(new Edge(runs[i].start(0), i));
      }
    }
    long at = 0;
    for (Edge edge = edges.poll(); edge != null; edge = edges.poll()) {
      if (edge.at > at && !holding.isEmpty()) {
        count(at, edge.at);
      }
      at = edge.at;
      int node = edge.node;
      if (!holding.get(node)) {
        holding.set(node);
        edges.add(new Edge(runs[node].end(run[node]), node));
      } else {
        holding.clear(node);
        if (++run[node] < runs[node].count()) {
          edges.add(new Edge(runs[node].start(run[node]), node));
        }
      }
    }
    sumUp();
    return this;
  }

  /// All results except [#sharing].
  long[] figures() {
    long[] figures = Arrays.copyOf(dead, 3 * nodes + 1);
    System.arraycopy(exclusive, 0, figures, nodes, nodes);
    System.arraycopy(referenced, 0, figures, 2 * nodes, nodes);
    figures[3 * nodes] = shared;
    return figures;
  }

  /// Takes its results from earlier [#figures] instead of running.
  SpaceSweep withFigures(long[] figures) {
    System.arraycopy(figures, 0, dead, 0, nodes);
    System.arraycopy(figures, nodes, exclusive, 0, nodes);
    System.arraycopy(figures, 2 * nodes, referenced, 0, nodes);
    shared = figures[3 * nodes];
    return this;
  }

  private void sumUp() {
    long bytes = 0;
    int marks = 0;
    for (int i = 0; i < nodes; i++) {
      bytes += referencedSteps[i];
      marks += sharingSteps[i];
      boolean live = liveBefore[i + 1] > liveBefore[i];
      referenced[i] = live ? bytes : 0;
      sharing.set(i, live && marks > 0 && i != focus);
    }
  }

  /// Accounts for a range in which the set of holders is constant.
  private void count(long from, long to) {
    int found = findHolders();
    // The holder that the focus reads: the nearest one at or beneath it.
    int seen = -1;
    for (int i = 0; i < found; i++) {
      if (holders[i] <= focus && focus < end[holders[i]]) {
        seen = i;
      }
    }
    if (seen >= 0 && runs[holders[seen]].bytes(run[holders[seen]], from, to) == 0) {
      seen = -1;
    }
    for (int i = 0; i < found; i++) {
      int node = holders[i];
      stored[i] = runs[node].bytes(run[node], from, to);
      long bytes = stored[i];
      reads(node, bytes, i == seen ? 1 : 0);
      if (nearest[i] >= 0) {
        reads(node, -stored[nearest[i]], nearest[i] == seen ? -1 : 0);
      }
      if (readers[i] == 0) {
        dead[node] += bytes;
      } else if (readers[i] == 1) {
        exclusive[(int) reader[i]] += bytes;
      } else {
        shared += bytes;
      }
    }
  }

  /// Adds bytes and sharing marks to a node's whole subtree, through the difference arrays.
  private void reads(int node, long bytes, int marks) {
    referencedSteps[node] += bytes;
    referencedSteps[end[node]] -= bytes;
    if (marks != 0) {
      sharingSteps[node] += marks;
      sharingSteps[end[node]] -= marks;
    }
  }

  /// Lists the holders by number, finds the nearest one beneath each, and counts readers. Returns
  /// how many there are.
  private int findHolders() {
    int found = 0;
    int depth = 0;
    for (int node = holding.nextSetBit(0); node >= 0; node = holding.nextSetBit(node + 1)) {
      while (depth > 0 && end[holders[open[depth - 1]]] <= node) {
        depth--;
      }
      int live = liveBefore[end[node]] - liveBefore[node];
      long sum = sumBefore[end[node]] - sumBefore[node];
      holders[found] = node;
      readers[found] = live;
      reader[found] = sum;
      nearest[found] = depth == 0 ? -1 : open[depth - 1];
      if (depth > 0) {
        readers[nearest[found]] -= live;
        reader[nearest[found]] -= sum;
      }
      open[depth++] = found++;
    }
    return found;
  }
}
