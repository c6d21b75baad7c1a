// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.disk.space;

import io.varve.image.ExtentKind;
import io.varve.image.GuestOffset;
import io.varve.image.Layer;
import io.varve.image.LayerExtent;
import java.io.IOException;
import java.util.Arrays;

/// The guest ranges that a layer maps, in ascending order, each with its stored bytes. A run with 0
/// bytes only hides the backing file: it is zeroed, or beyond the end of the layer. Adjacent data
/// forms one run regardless of its host offsets. Immutable after construction.
final class LayerRuns {
  private static final int FIRST = 48;
  private static final int FIELDS = 3;

  /// Holds nothing, and hides nothing.
  static final LayerRuns NONE = new LayerRuns();

  /// Three values per run: start, end and stored bytes.
  private long[] fields = new long[FIRST];

  private int count;

  /// The inverse of [#toFields].
  static LayerRuns ofFields(long[] fields) {
    LayerRuns runs = new LayerRuns();
    runs.fields = fields;
    runs.count = fields.length / FIELDS;
    return runs;
  }

  /// Start, end and bytes of each run.
  long[] toFields() {
    return Arrays.copyOf(fields, count * FIELDS);
  }

  /// The runs that overlap these ranges, uncut.
  LayerRuns overlapping(RangeSet ranges) {
    if (ranges.equals(RangeSet.ALL)) {
      return this;
    }
    LayerRuns found = new LayerRuns();
    for (int run = 0, range = 0; run < count && range < ranges.count(); ) {
      if (ranges.end(range) <= start(run)) {
        range++;
        continue;
      }
      if (ranges.start(range) < end(run)) {
        found.append(start(run), end(run), fields[run * FIELDS + 2]);
      }
      run++;
    }
    return found;
  }

  /// The ranges that a layer maps, with all byte counts set to 0.
  static LayerRuns covers(Layer layer) throws IOException {
    LayerRuns runs = new LayerRuns();
    for (long at = 0; at < layer.size(); ) {
      LayerExtent extent = layer.lookup(GuestOffset.of(at), layer.size() - at);
      if (extent.kind() != ExtentKind.NONE) {
        runs.append(at, extent.end(), 0);
      }
      at = extent.end();
    }
    return runs.hidingAfter(layer.size());
  }

  /// Completes the runs of a layer of this size.
  LayerRuns hidingAfter(long size) {
    append(size, Long.MAX_VALUE, 0);
    return this;
  }

  /// Adds the next extent of a layer.
  void add(Layer layer, LayerExtent extent, long storedBytes) {
    switch (extent.kind()) {
      case DATA, ZERO_ALLOCATED -> addPlain(extent, layer.clusterSize(), layer.size());
      case COMPRESSED -> append(extent.start(), extent.end(), storedBytes);
      case ZERO -> append(extent.start(), extent.end(), 0);
      case NONE -> {
        // Read from the backing file.
      }
    }
  }

  /// A partial last cluster of the disk occupies a whole cluster.
  private void addPlain(LayerExtent extent, long cluster, long size) {
    long whole = extent.end() == size ? size - size % cluster : extent.end();
    if (extent.start() >= whole) {
      append(extent.start(), extent.end(), cluster - extent.start() % cluster);
      return;
    }
    append(extent.start(), whole, whole - extent.start());
    if (whole < extent.end()) {
      append(whole, extent.end(), cluster);
    }
  }

  private void append(long start, long end, long bytes) {
    int last = (count - 1) * FIELDS;
    boolean alike = count > 0 && fields[last + 1] == start && end > start;
    if (alike && bytes == 0 && fields[last + 2] == 0) {
      fields[last + 1] = end;
    } else if (alike
        && bytes == end - start
        && fields[last + 2] == fields[last + 1] - fields[last]) {
      fields[last + 1] = end;
      fields[last + 2] += bytes;
    } else if (end > start) {
      if (fields.length < (count + 1) * FIELDS) {
        fields = Arrays.copyOf(fields, fields.length * 2);
      }
      int at = count++ * FIELDS;
      fields[at] = start;
      fields[at + 1] = end;
      fields[at + 2] = bytes;
    }
  }

  /// The first mapped offset at or after `position`.
  long nextMapped(long position) {
    int low = 0;
    int high = count;
    while (low < high) {
      int middle = (low + high) >>> 1;
      if (end(middle) <= position) {
        low = middle + 1;
      } else {
        high = middle;
      }
    }
    return low == count ? Long.MAX_VALUE : Math.max(position, start(low));
  }

  int count() {
    return count;
  }

  long start(int run) {
    return fields[run * FIELDS];
  }

  long end(int run) {
    return fields[run * FIELDS + 1];
  }

  /// The stored bytes of part of a run. Compressed clusters are prorated, so that the parts always
  /// add up to the whole.
  long bytes(int run, long from, long to) {
    long bytes = fields[run * FIELDS + 2];
    long start = start(run);
    long length = end(run) - start;
    if (bytes == 0 || bytes == length) {
      return bytes == 0 ? 0 : to - from;
    }
    return bytes * (to - start) / length - bytes * (from - start) / length;
  }

  /// The total stored bytes.
  long bytes() {
    long sum = 0;
    for (int run = 0; run < count; run++) {
      sum += fields[run * FIELDS + 2];
    }
    return sum;
  }

  /// The memory used, in longs.
  int weight() {
    return fields.length;
  }
}
