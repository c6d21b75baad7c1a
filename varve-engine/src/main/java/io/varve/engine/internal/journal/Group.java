// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.journal;

import io.varve.engine.catalog.CatalogTx;
import io.varve.engine.catalog.IntentRow;
import io.varve.engine.catalog.PoolRow;
import io.varve.engine.internal.pool.Context;
import io.varve.engine.internal.pool.PoolSite;
import java.io.IOException;
import java.util.ArrayList;
import java.util.List;

/// The intents of one verb on several disks: each holds the same `group`. Whether the verb goes
/// forward or back is noted in all of them before the first disk is dealt with. That one may be
/// used, merged or deleted before the others are looked at, and its files tell nothing then.
public final class Group {
  private static final String FORWARD = "switched";

  /// What some verbs of the first release called it.
  private static final String FINISH = "finish";

  /// The intent of a disk that is not dealt with yet.
  public record Left(PoolSite site, IntentRow row, Args args) {}

  /// Looks at the files of all disks.
  @FunctionalInterface
  public interface Look {
    boolean forward(List<Left> all) throws IOException;
  }

  /// What is noted of a disk beside the decision.
  @FunctionalInterface
  public interface Note {
    Args add(Left of) throws IOException;
  }

  private final Context context;
  private final Intent intent;

  Group(Context context, Intent intent) {
    this.context = context;
    this.intent = intent;
  }

  /// As [#goesForward(Look, Note)], with no more to note.
  public boolean goesForward(Look look) throws IOException {
    return goesForward(look, Left::args);
  }

  /// True if the verb goes forward. The first disk that is looked at decides for all.
  public boolean goesForward(Look look, Note note) throws IOException {
    // Asked anew: the intents of two disks of one family are read before the first is dealt with.
    List<Left> left = left();
    for (Left each : left) {
      if (each.args.textOrNull(FORWARD) != null || each.args.textOrNull(FINISH) != null) {
        return each.args.flag(FORWARD) || each.args.flag(FINISH);
      }
    }
    for (Left each : left) {
      // Where a store is not mounted, every file would pass for one that was never made.
      each.site.requirePresent();
    }
    boolean forward = look.forward(left);
    decide(forward, note);
    return forward;
  }

  /// Notes whether it goes forward.
  public void decide(boolean forward, Note note) throws IOException {
    List<IntentRow> noted = new ArrayList<>();
    for (Left each : left()) {
      noted.add(each.row.withArgs(note.add(each).with(FORWARD, forward).encode()));
    }
    context.write(tx -> {
      for (IntentRow row : noted) {
        // Another program may have dealt with a disk meanwhile.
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
        if (row.verb().equals(intent.row().verb()) && intent.args().hasSame("group", args)) {
          left.add(new Left(new PoolSite(pool), row, args));
        }
      }
    }
    return left;
  }
}
