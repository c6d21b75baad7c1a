// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.disk.integrity;

import io.varve.engine.catalog.LayerRow;
import io.varve.engine.internal.disk.space.RangeSet;
import java.io.IOException;
import java.nio.ByteBuffer;

/// Compares what one layer shows with its checksums. For one thread.
final class BlockScan {
  private final LayerReader reader;
  private final ChecksumFiles files;
  private final LayerRow layer;
  private final Pace pace;

  BlockScan(LayerReader reader, ChecksumFiles files, LayerRow layer, Pace pace) {
    this.reader = reader;
    this.files = files;
    this.layer = layer;
    this.pace = pace;
  }

  /// The recorded blocks and those that the layer holds a part of. A merge or a damaged index may
  /// have added some, which must read as they did in the backing layer.
  RangeSet scope() throws IOException {
    RangeSet recorded = files.recorded(layer);
    RangeSet disk = RangeSet.of(0, Blocks.roundUp(files.load(layer.id()).header().size()));
    try {
      RangeSet.Builder broken = new RangeSet.Builder();
      RangeSet held = reader.held(layer, disk, broken);
      return recorded.plus(held.plus(broken.build()).roundedOut(Blocks.SIZE));
    } catch (IOException e) {
      LayerReader.requireDamage(e);
      return recorded;
    }
  }

  /// The blocks that differ or cannot be read.
  RangeSet mismatches(RangeSet blocks) throws IOException {
    try {
      reader.layer(layer);
    } catch (IOException e) {
      LayerReader.requireDamage(e);
      return blocks;
    }
    ByteBuffer buffer = ReadBuffer.get();
    RangeSet.Builder found = new RangeSet.Builder();
    for (int i = 0; i < blocks.count(); i++) {
      for (long at = blocks.start(i); at < blocks.end(i); ) {
        long zeros = matchingZeros(at, blocks.end(i));
        if (zeros > at) {
          at = zeros;
          continue;
        }
        int length = (int) Math.min(Blocks.BATCH, blocks.end(i) - at);
        compare(at, buffer.slice(0, length), found);
        pace.read(length);
        at += length;
      }
    }
    return found.build();
  }

  private long matchingZeros(long at, long limit) throws IOException {
    ChecksumFiles.Expected expected = files.expected(layer.id(), at);
    try {
      return expected.checksum() == Blocks.ZERO_CHECKSUM
          ? reader.zerosUntil(layer, at, Math.min(limit, expected.end()))
          : at;
    } catch (IOException e) {
      LayerReader.requireDamage(e);
      return at;
    }
  }

  private void compare(long at, ByteBuffer batch, RangeSet.Builder found) throws IOException {
    boolean whole = tryRead(at, batch);
    for (int done = 0; done < batch.capacity(); done += Blocks.SIZE) {
      ByteBuffer block = batch.slice(done, Blocks.SIZE);
      long offset = at + done;
      if (!(whole || tryRead(offset, block))
          || Blocks.checksum(block) != files.expected(layer.id(), offset).checksum()) {
        found.add(offset, offset + Blocks.SIZE);
      }
    }
  }

  private boolean tryRead(long at, ByteBuffer dst) throws IOException {
    try {
      reader.read(layer, at, dst);
      return true;
    } catch (IOException e) {
      LayerReader.requireDamage(e);
      return false;
    }
  }
}
