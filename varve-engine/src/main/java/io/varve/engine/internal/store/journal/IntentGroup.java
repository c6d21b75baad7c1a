// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.store.journal;

import io.varve.engine.catalog.CatalogTx;
import io.varve.engine.catalog.IntentRow;
import io.varve.engine.catalog.PoolRow;
import io.varve.engine.internal.store.pool.Context;
import io.varve.engine.internal.store.pool.PoolDirectory;
import java.io.IOException;
import java.util.ArrayList;
import java.util.List;

/// The intents of one operation on several disks, which share a `group` argument. The decision to
/// complete or roll back is recorded in all of them before the first disk is recovered. That disk
/// may be used, merged or deleted before the others are recovered, so its files no longer show what
/// happened.
public final class IntentGroup {
  private static final String FORWARD = "switched";

  /// The key that some operations of the first release used.
  private static final String FINISH = "finish";

  /// The intent of a disk that has not been recovered yet.
  public record Left(PoolDirectory poolDir, IntentRow row, Args args) {}

  /// Decides by inspecting the files of all disks.
  @FunctionalInterface
  public interface Look {
    boolean forward(List<Left> all) throws IOException;
  }

  /// Adds the arguments that are recorded for a disk along with the decision.
  @FunctionalInterface
  public interface Note {
    Args add(Left of) throws IOException;
  }

  private final Context context;
  private final String operation;
  private final Args key;

  IntentGroup(Context context, Intent intent) {
    this(context, intent.row().verb(), intent.args());
  }

  private IntentGroup(Context context, String operation, Args key) {
    this.context = context;
    this.operation = operation;
    this.key = key;
  }

  /// Another group of the same operation, which is decided separately.
  public IntentGroup other(String group) {
    return new IntentGroup(context, operation, new Args().with("group", group));
  }

  /// Like [#goesForward(Look, Note)], and records nothing else.
  public boolean goesForward(Look decider) throws IOException {
    return goesForward(decider, Left::args);
  }

  /// Returns true if the operation must be completed, and false if it must be rolled back. The
  /// first disk that is recovered decides for all.
  public boolean goesForward(Look decider, Note annotator) throws IOException {
    // Read again: two intents of one family are both loaded before the first is recovered.
    List<Left> left = left();
    for (Left each : left) {
      if (each.args.textOrNull(FORWARD) != null || each.args.textOrNull(FINISH) != null) {
        return each.args.flag(FORWARD) || each.args.flag(FINISH);
      }
    }
    for (Left each : left) {
      // If the file system is not mounted, every file would seem never to have been created.
      each.poolDir.requirePresent();
    }
    boolean forward = decider.forward(left);
    decide(forward, annotator);
    return forward;
  }

  /// Records the decision in all remaining intents.
  public void decide(boolean forward, Note annotator) throws IOException {
    List<IntentRow> updated = new ArrayList<>();
    for (Left each : left()) {
      updated.add(each.row.withArgs(annotator.add(each).with(FORWARD, forward).encode()));
    }
    context.write(tx -> {
      for (IntentRow row : updated) {
        // Another process may have recovered a disk meanwhile.
        if (tx.intents(row.pool(), row.family()).stream()
            .anyMatch(each -> each.id().equals(row.id()))) {
          tx.deleteIntent(row.id());
          tx.insert(row);
        }
      }
    });
  }

  public List<Left> left() {
    return context.read(this::left);
  }

  private List<Left> left(CatalogTx tx) {
    List<Left> left = new ArrayList<>();
    for (PoolRow pool : tx.pools()) {
      for (IntentRow row : tx.intents(pool.id())) {
        Args args = Args.decode(row.args());
        if (row.verb().equals(operation) && key.hasSame("group", args)) {
          left.add(new Left(new PoolDirectory(pool), row, args));
        }
      }
    }
    return left;
  }
}
