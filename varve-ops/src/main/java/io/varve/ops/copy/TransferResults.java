// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.copy;

import io.varve.api.copy.Transfer;
import io.varve.engine.model.CopyOutcome;
import io.varve.engine.replica.Destination;
import io.varve.engine.text.Count;
import io.varve.image.words.ShellWord;
import io.varve.ops.CopyKind;
import java.util.function.LongFunction;

/// The result of replicating one disk, as a record and as a sentence.
public final class TransferResults {
  private TransferResults() {}

  static Transfer of(CopyOutcome outcome, Destination to) {
    return new Transfer(
        outcome.disk(),
        to.toString(),
        outcome.base(),
        outcome.sent(),
        outcome.sentBytes(),
        outcome.resumedBytes(),
        outcome.jobs(),
        outcome.snapshot(),
        outcome.upToDate(),
        outcome.warnings(),
        outcome.problem(),
        outcome.omitted());
  }

  /// For a replica that only another home updates, as after a pool has moved.
  public static String followedElsewhere(String disk, String to) {
    return "another home sends it to %s; to do that here, run: varve replica send %s %s --follow"
        .formatted(to, disk, ShellWord.of(to));
  }

  /// @param size formats a number of bytes
  public static String describe(Transfer transfer, LongFunction<String> size) {
    if (transfer.snapshot() == null) {
      return "nothing was sent to " + transfer.to();
    }
    if (transfer.sent().isEmpty()) {
      return transfer.upToDate()
          ? "nothing has changed since @%s, which %s has"
              .formatted(transfer.snapshot(), transfer.to())
          : "%s already has @%s; later changes were not sent"
              .formatted(transfer.to(), transfer.snapshot());
    }
    if (CopyKind.at(transfer.to()) == CopyKind.BACKUP) {
      return "backed up %s to %s: %s"
          .formatted(
              transfer.sent().size() == 1
                  ? "@" + transfer.sent().getFirst()
                  : "%d snapshots, up to @%s,"
                      .formatted(transfer.sent().size(), transfer.snapshot()),
              transfer.to(),
              size.apply(transfer.sentBytes()));
    }
    return "sent %s to %s, up to @%s: %s%s"
        .formatted(
            Count.of(transfer.sent().size(), "snapshot"),
            transfer.to(),
            transfer.snapshot(),
            size.apply(transfer.sentBytes()),
            transfer.resumedBytes() == 0
                ? ""
                : ", resumed after " + size.apply(transfer.resumedBytes()));
  }
}
