// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.protection.replication;

import io.varve.engine.Diffs;
import io.varve.engine.VarveException;
import io.varve.engine.internal.protection.replication.source.SourceHistory;
import io.varve.engine.model.DiffSpec;
import java.io.IOException;

/// Transfers a snapshot as a diff stream, to a receiver without [WireProtocol#TREES].
final class StreamSender {
  /// The stream's own digest proves what arrived. A digest of the result would read the whole disk.
  private static final DiffSpec STREAM = DiffSpec.USUAL.withResultDigest(false);

  private final Diffs diffs;
  private final WireProtocol wire;

  StreamSender(Diffs diffs, WireProtocol wire) {
    this.diffs = diffs;
    this.wire = wire;
  }

  Sender.Sent take(Sender.Step step) throws IOException {
    wire.request("part", step.next().id(), step.baseId());
    Words part = wire.answer().expect("part");
    long known = part.number(1);
    long sent;
    try {
      sent = stream(step, known, part.raw(2));
    } catch (ResumingOutputStream.OtherStream _) {
      known = 0;
      sent = stream(step, 0, "");
    }
    return new Sender.Sent(wire.answer().expect("done").text(1), sent, known);
  }

  private long stream(Sender.Step step, long known, String digest) throws IOException {
    Sender.Base base = step.base();
    ResumingOutputStream out =
        new ResumingOutputStream(
            known,
            digest,
            () -> {
              wire.line(
                  "take",
                  step.replica(),
                  step.next().id(),
                  step.baseId(),
                  known,
                  step.automatic() ? "scheduled" : "kept",
                  step.taken(),
                  step.next().name(),
                  base == null ? "" : base.cloned());
              return wire.pieces();
            });
    try {
      diffs.send(
          base == null ? null : base.address(), SourceHistory.address(step.next()), STREAM, out);
    } catch (VarveException e) {
      if (e.getCause() instanceof ResumingOutputStream.OtherStream other) {
        throw other;
      }
      if (out.isStarted() && !wire.isBroken()) {
        // End the stream and skip its refusal, so that other disks can use the connection.
        wire.pieces().close();
        wire.words();
      }
      throw e;
    }
    out.close();
    return out.sent();
  }
}
