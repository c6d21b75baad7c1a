// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.protection.replication;

import io.varve.engine.internal.disk.integrity.IncomingChecksums;
import io.varve.engine.replica.SnapshotChanges;
import io.varve.image.diff.internal.DiffReader;
import java.io.ByteArrayOutputStream;
import java.io.IOException;
import java.util.Objects;
import org.jspecify.annotations.Nullable;

/// A difference that the peer offers. The exchange is the same in both directions: a `changes`
/// line, a `from` line in return, the frames, and the checksums.
final class RemoteChanges implements SnapshotChanges {
  private static final int SECTOR = 512;

  private final WireProtocol wire;
  private final Summary summary;
  private boolean started;
  private byte @Nullable [] checksums;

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

  /// Releases up to 0.4.0 exchange checksums only if this line and `from` end with `true`.
  static void offer(WireProtocol wire, Summary summary) throws IOException {
    wire.request(
        "changes",
        summary.size(),
        summary.baseSize(),
        summary.dataBytes(),
        summary.fingerprint(),
        true);
  }

  /// Answers a `from` line.
  static RangeFrames.Sent send(WireProtocol wire, Words request, SnapshotChanges changes)
      throws IOException {
    long from = request.expect("from").number(1, changes.summary().size());
    RangeFrames.Sent sent =
        RangeFrames.send(
            wire,
            sink -> {
              if (!request.has(2)) {
                // A reader announces no version, but only an outdated one omits the flag.
                throw wire.outdatedPeer();
              }
              changes.transfer(from, sink);
            });
    if (sent.failure() == null) {
      byte[] checksums = Objects.requireNonNull(changes.checksums());
      wire.line("checksums", checksums.length);
      RangeFrames.send(wire, sink -> RangeFrames.asStream(sink).write(checksums));
    }
    return sent;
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
    wire.request("from", from, true);
    RangeFrames.receive(wire, from, summary.size(), sink);
    wire.setOutOfStep(true);
    long length =
        wire.words().expect("checksums").number(1, IncomingChecksums.maxBytes(summary.size()));
    ByteArrayOutputStream bytes = new ByteArrayOutputStream();
    RangeFrames.receiveAll(wire, 0, length, bytes);
    checksums = bytes.toByteArray();
  }

  @Override
  public byte @Nullable [] checksums() {
    return checksums;
  }

  @Override
  public void close() {}
}
