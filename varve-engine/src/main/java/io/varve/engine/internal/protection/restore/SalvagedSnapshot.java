// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.protection.restore;

import io.varve.engine.VarveException;
import io.varve.engine.internal.disk.space.RangeSet;
import io.varve.engine.replica.DamagedReads;
import io.varve.engine.replica.DataEstimate;
import io.varve.engine.replica.SnapshotChanges;
import io.varve.engine.replica.SnapshotContent;
import io.varve.engine.replica.SnapshotContent.Extent;
import io.varve.image.diff.internal.DiffReader;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.util.ArrayList;
import java.util.List;
import java.util.UUID;

/// A whole snapshot of a replica, with zeros in place of its damaged blocks.
final class SalvagedSnapshot implements SnapshotChanges {
  private static final int PIECE = 1 << 20;

  private final SnapshotContent content;
  private final String fingerprint;
  private final List<Extent> extents = new ArrayList<>();
  private final RangeSet.Builder damaged = new RangeSet.Builder();

  /// @param content stays open
  /// @param attempt unique, because a resumed transfer would not see all of the damage
  SalvagedSnapshot(SnapshotContent content, UUID attempt) {
    this.content = content;
    this.fingerprint = attempt.toString();
    map(0, content.size());
  }

  /// A block whose index is unreadable counts as data, so that the transfer reports it.
  private void map(long offset, long length) {
    try {
      extents.addAll(content.map(offset, length));
    } catch (VarveException e) {
      if (!DamagedReads.isDamage(e)) {
        throw e;
      }
      if (length <= PIECE) {
        extents.add(new Extent(offset, length));
      } else {
        long half = Math.ceilDiv(length / 2, PIECE) * PIECE;
        map(offset, half);
        map(offset + half, length - half);
      }
    }
  }

  @Override
  public Summary summary() {
    return new Summary(
        content.size(), 0, extents.stream().mapToLong(Extent::length).sum(), fingerprint);
  }

  @Override
  public long estimateStoredBytes() {
    return DataEstimate.of(content, extents);
  }

  @Override
  public void transfer(long from, DiffReader.Receiver sink) throws IOException {
    ByteBuffer buffer = ByteBuffer.allocateDirect(PIECE);
    for (Extent extent : extents) {
      long end = extent.offset() + extent.length();
      for (long at = Math.max(from, extent.offset()); at < end; at += PIECE) {
        buffer.clear().limit((int) Math.min(PIECE, end - at));
        DamagedReads.read(
            content, at, buffer, bad -> damaged.add(bad.offset(), bad.offset() + bad.length()));
        sink.data(at, buffer.flip());
      }
    }
  }

  /// Finds the damaged ranges without a transfer.
  RangeSet scan() throws IOException {
    transfer(
        0,
        new DiffReader.Receiver() {
          @Override
          public void data(long start, ByteBuffer bytes) {}

          @Override
          public void zero(long start, long length) {}
        });
    return damaged();
  }

  /// The ranges that the transfer has replaced with zeros.
  RangeSet damaged() {
    return damaged.build();
  }

  @Override
  public void close() {}
}
