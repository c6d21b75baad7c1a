// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.protection.restore;

import io.varve.engine.internal.disk.space.RangeSet;
import io.varve.engine.replica.DamagedReads;
import io.varve.engine.replica.SnapshotContent;
import io.varve.engine.vm.VmBackup;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.util.List;

/// A snapshot that reads as zeros where it is damaged. The first reads must be ascending.
final class SalvagedContent implements SnapshotContent {

  private final SnapshotContent content;
  private final RangeSet.Builder damaged = new RangeSet.Builder();

  /// @param content stays open
  SalvagedContent(SnapshotContent content) {
    this.content = content;
  }

  @Override
  public long size() {
    return content.size();
  }

  @Override
  public synchronized void read(long offset, ByteBuffer dst) {
    DamagedReads.read(
        content, offset, dst, bad -> damaged.add(bad.offset(), bad.offset() + bad.length()));
  }

  /// The ranges that were replaced with zeros.
  synchronized RangeSet damaged() {
    return damaged.build();
  }

  @Override
  public List<Extent> map(long offset, long length) {
    return content.map(offset, length);
  }

  @Override
  public List<Extent> differences(VmBackup.Image image) throws IOException {
    return content.differences(image);
  }

  @Override
  public String digest() {
    return content.digest();
  }

  @Override
  public void verify() {
    content.verify();
  }

  @Override
  public void close() {}
}
