// SPDX-License-Identifier: Apache-2.0
package io.varve.image.sparse;

import io.varve.image.Layer;
import io.varve.image.chain.Chain;
import io.varve.image.diff.RangeSink;
import io.varve.image.diff.internal.DiffOp;
import io.varve.image.qcow2.Qcow2Layer;
import java.io.IOException;
import java.util.List;
import java.util.stream.LongStream;

/// The ranges of a difference, for a caller that announces them before it reads them. A second
/// [DiffOp] could find other holes. Takes 16 bytes for each range. Immutable.
public final class RecordedRanges {
  /// Starts and lengths. A range of zeros has a negative length.
  private final long[] ranges;

  private RecordedRanges(long[] ranges) {
    this.ranges = ranges;
  }

  public static RecordedRanges of(DiffOp.Sides sides) throws IOException {
    // An interrupted transfer resumes only if it finds the same ranges again.
    for (Layer layer : sides.to().layers(sides.toAbove())) {
      HoleMap.evictIfReserved(layer);
    }
    Chain from = sides.from();
    prepareForScan(sides.to().layers(sides.toAbove()));
    if (from != null && !from.mapped()) {
      prepareForScan(from.layers());
    }
    LongStream.Builder found = LongStream.builder();
    DiffOp.ranges(sides, (start, length, zero) -> found.add(start).accept(zero ? -length : length));
    return new RecordedRanges(found.build().toArray());
  }

  /// Shrinks the metadata caches of layers that are accessed only in ascending order. Tables that
  /// stay cached for long reach the old generation, and make the heap grow with the disk.
  public static void prepareForScan(List<Layer> layers) {
    for (Layer layer : layers) {
      if (layer instanceof Qcow2Layer qcow2) {
        qcow2.boundCache(Math.max(64 << 10, (1 << 20) / layers.size()));
      }
    }
  }

  public void forEach(RangeSink sink) throws IOException {
    for (int i = 0; i < ranges.length; i += 2) {
      sink.range(ranges[i], Math.abs(ranges[i + 1]), ranges[i + 1] < 0);
    }
  }
}
