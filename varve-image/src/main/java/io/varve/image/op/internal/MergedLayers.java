// SPDX-License-Identifier: Apache-2.0
package io.varve.image.op.internal;

import io.varve.image.Below;
import io.varve.image.ExtentKind;
import io.varve.image.GuestOffset;
import io.varve.image.Layer;
import io.varve.image.LayerExtent;
import io.varve.image.sparse.HoleMap;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.util.ArrayList;
import java.util.List;

/// A combined view of the indexes of adjacent layers, which finds the layer that holds an offset.
///
/// In a deep chain, nearly all layers are unallocated at any given offset. Each layer's current
/// hole is therefore cached, so that a traversal looks it up only once. Writable layers are not
/// cached.
///
/// Not thread-safe.
final class MergedLayers<L extends Layer> {
  /// No layer holds the range.
  static final int NOBODY = -1;

  private final List<L> topFirst;
  private final KnownHoles known;
  private final HoleMap fileHoles = HoleMap.forReading();

  /// The most recently found hole of each layer.
  private final long[] holeStart;

  private final long[] holeEnd;

  /// @param topFirst the layers, top first
  MergedLayers(List<L> topFirst, KnownHoles known) {
    this.topFirst = topFirst;
    this.known = known;
    this.holeStart = new long[topFirst.size()];
    this.holeEnd = new long[topFirst.size()];
  }

  KnownHoles known() {
    return known;
  }

  List<L> topFirst() {
    return topFirst;
  }

  /// @param holder index of the layer that holds the range, or [#NOBODY]
  /// @param ended the range reads as zeros because it is beyond that layer's end
  record Answer(int holder, ExtentKind kind, long length, long host, boolean ended) {
    boolean zero() {
      return kind == ExtentKind.ZERO || kind == ExtentKind.ZERO_ALLOCATED;
    }
  }

  /// A range within one cluster, and the layer that holds it.
  record Part(long at, int length, Answer answer) {
    long end() {
      return at + length;
    }
  }

  long size() {
    return topFirst.getFirst().size();
  }

  /// @param first the index of the highest layer to search
  Answer at(long position, long maxLength, int first) throws IOException {
    long length = maxLength;
    for (int i = first; i < holeEnd.length; i++) {
      if (inHole(i, position)) {
        length = Math.min(length, holeEnd[i] - position);
        continue;
      }
      L layer = topFirst.get(i);
      long remaining = layer.size() - position;
      if (remaining <= 0) {
        return new Answer(i, ExtentKind.ZERO, length, -1, true);
      }
      long requested = Math.min(length, remaining);
      LayerExtent extent = fileHoles.lookup(layer, position, requested);
      length = extent.length();
      if (extent.kind() != ExtentKind.NONE) {
        return new Answer(i, extent.kind(), length, extent.hostOffset(), false);
      }
      cacheHole(i, layer, extent, requested);
    }
    return new Answer(NOBODY, ExtentKind.NONE, length, -1, false);
  }

  /// True if the position is in the cached hole, or in a known one, which is then cached.
  private boolean inHole(int index, long position) {
    if (position >= holeStart[index] && position < holeEnd[index]) {
      return true;
    }
    long end = known.end(index, position);
    if (end <= position || position >= topFirst.get(index).size()) {
      return false;
    }
    holeStart[index] = position;
    holeEnd[index] = Math.min(end, topFirst.get(index).size());
    return true;
  }

  /// Caches the full extent of a hole, which may end beyond the requested range.
  private void cacheHole(int index, L layer, LayerExtent hole, long requested) throws IOException {
    if (!layer.writable()) {
      long start = hole.start();
      boolean cut = hole.length() == requested;
      holeStart[index] = start;
      holeEnd[index] =
          cut ? layer.lookup(GuestOffset.of(start), layer.size() - start).end() : hole.end();
    }
  }

  /// True if the whole range is unallocated in this layer.
  boolean isHole(int index, long from, long end) throws IOException {
    if (!inHole(index, from)) {
      L layer = topFirst.get(index);
      if (end > layer.size()) {
        return false;
      }
      LayerExtent extent = layer.lookup(GuestOffset.of(from), end - from);
      if (extent.kind() != ExtentKind.NONE || layer.writable()) {
        return extent.kind() == ExtentKind.NONE && extent.end() >= end;
      }
      cacheHole(index, layer, extent, end - from);
    }
    return end <= holeEnd[index];
  }

  /// Splits the cluster at `start` by the layer that holds each part.
  List<Part> parts(long start, int cluster) throws IOException {
    List<Part> parts = new ArrayList<>();
    long end = Math.min(start + cluster, size());
    for (long at = start; at < end; ) {
      Answer answer = at(at, end - at, 0);
      parts.add(new Part(at, (int) answer.length(), answer));
      at += answer.length();
    }
    return parts;
  }

  /// Reads a range within the result of a lookup.
  ///
  /// @param below supplies the data if no layer holds the range
  ByteBuffer read(Answer answer, long at, int length, Below below) throws IOException {
    ByteBuffer data = ByteBuffer.allocate(length);
    if (answer.holder() == NOBODY) {
      below.read(GuestOffset.of(at), data);
    } else if (!answer.zero()) {
      L holder = topFirst.get(answer.holder());
      while (data.hasRemaining()) {
        holder.readHeld(GuestOffset.of(at + data.position()), data);
      }
    }
    return data.clear();
  }
}
