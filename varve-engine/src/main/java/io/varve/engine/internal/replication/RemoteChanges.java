// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.replication;

import io.varve.engine.replica.SnapshotChanges;
import io.varve.image.diff.DiffReader;
import java.io.IOException;

/// A difference that the peer offers. The exchange is the same in both directions: a `changes`
/// line, a `from` line in return, and the frames.
final class RemoteChanges implements SnapshotChanges {
  private static final int SECTOR = 512;

  private final WireProtocol wire;
  private final Summary summary;
  private boolean started;

  /// @param offer the `changes` line
  RemoteChanges(WireProtocol wire, Words offer) {
    this.wire = wire;
    offer.expect("changes");
    long size = offer.number(1);
    if (size == 0 || size % SECTOR != 0 || !offer.raw(4).matches("[0-9a-f]{1,128}")) {
      throw offer.invalid();
    }
    this.summary = new Summary(size, offer.number(2), offer.number(3, size), offer.raw(4));
  }

  static void offer(WireProtocol wire, Summary summary) throws IOException {
    wire.request(
        "changes", summary.size(), summary.baseSize(), summary.dataBytes(), summary.fingerprint());
  }

  /// Answers a `from` line.
  static RangeFrames.Sent send(WireProtocol wire, Words request, SnapshotChanges changes)
      throws IOException {
    long from = request.expect("from").number(1, changes.summary().size());
    return RangeFrames.send(wire, sink -> changes.transfer(from, sink));
  }

  @Override
  public Summary summary() {
    return summary;
  }

  boolean isStarted() {
    return started;
  }

  @Override
  public void transfer(long from, DiffReader.Receiver sink) throws IOException {
    started = true;
    wire.request("from", from);
    RangeFrames.receive(wire, from, summary.size(), sink);
  }

  @Override
  public void close() {}
}
