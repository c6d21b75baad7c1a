// SPDX-License-Identifier: Apache-2.0
package io.varve.cli.command;

import io.varve.cli.text.Table;
import io.varve.cli.text.Table.Column;
import io.varve.engine.model.Count;
import io.varve.engine.model.PoolKind;
import io.varve.engine.model.PoolSpace;
import io.varve.engine.model.PoolView;
import io.varve.engine.model.StoreReserve;
import io.varve.engine.model.StoreView;
import io.varve.engine.policy.Verb;
import io.varve.engine.policy.Verdict;
import io.varve.ops.dispatch.Problems;
import java.util.ArrayList;
import java.util.List;

/// A pool in words.
final class PoolText {
  private PoolText() {}

  static List<String> lines(Session session, PoolView pool, StoreReserve reserve) {
    Table facts = new Table(Column.left(""), Column.left(""));
    facts.row("kind", Shapes.word(pool.kind()) + " storage");
    facts.row("path", pool.path());
    facts.row("members", members(pool));
    if (pool.kind() == PoolKind.VIRTUAL) {
      facts.row("compaction", PoolCompaction.words(pool.compaction()));
    }
    facts.row(
        "holds",
        "%s, %s, %s; %s on the host"
            .formatted(
                Count.of(pool.disks(), "disk"),
                Count.of(pool.snapshots(), "snapshot"),
                Count.of(pool.layers(), "layer"),
                session.size(pool.allocatedBytes())));
    if (!pool.undeleteFor().isZero()) {
      facts.row("undelete", PoolSettings.undelete(pool));
    }
    StoreView store = pool.store();
    if (store != null) {
      facts.row(
          "storage",
          store.totalBytes() == 0
              ? store.fileSystem() + ", size unknown"
              : "%s, %s free of %s"
                  .formatted(
                      store.fileSystem(),
                      session.size(store.freeBytes()),
                      session.size(store.totalBytes())));
      facts.row("features", abilities(store));
    }
    facts.row(
        "reserve", ReserveText.of(reserve, session) + ": imports and merges leave it untouched");
    if (pool.problem() != null) {
      facts.row("problem", pool.problem());
    }
    List<String> lines = new ArrayList<>();
    lines.add("pool " + pool.name());
    lines.addAll(session.table(facts, "  "));
    lines.addAll(verbs(session, pool));
    return lines;
  }

  /// What lies in the pool, by those that need it.
  ///
  /// @param states bytes of the states of VMs
  static List<String> space(Session session, PoolSpace space, long states) {
    Table facts = new Table(Column.left(""), Column.left(""));
    facts.row("virtual size", session.size(space.virtualBytes()) + " in all disks");
    facts.row(
        "data",
        "%s: %s shared, %s unreferenced"
            .formatted(
                session.size(space.dataBytes()),
                session.size(space.sharedBytes()),
                session.size(space.deadBytes())));
    if (space.waitingBytes() > 0) {
      facts.row(
          "waiting",
          "%s of recoverable snapshots and disks; to free it now: varve pool collect %s --now"
              .formatted(session.size(space.waitingBytes()), space.pool()));
    }
    facts.row("index", session.size(space.indexBytes()));
    if (states > 0) {
      facts.row("VM states", session.size(states) + " of memory, firmware variables and metadata");
    }
    if (space.unread() > 0) {
      facts.row("not counted", Count.of(space.unread(), "layer") + " that cannot be read");
    }
    return session.table(facts, "  ");
  }

  private static String abilities(StoreView store) {
    return String.join(
        ", ",
        able("punch holes", store.punch()),
        able("reflink", store.reflink()),
        able("O_DIRECT", store.directIo()),
        able("sparse files", store.sparse()),
        able("locks", store.locks()));
  }

  private static String able(String what, boolean yes) {
    return what + (yes ? ": yes" : ": no");
  }

  /// The hosts that share the pool, and those that count.
  static String members(PoolView pool) {
    String hosts = pool.hosts().isEmpty() ? "this host only" : "hosts " + names(pool.hosts());
    String witnesses =
        pool.witnesses().isEmpty() ? "no witness" : "witness " + names(pool.witnesses());
    return "%s; %s; profile %s".formatted(hosts, witnesses, Shapes.word(pool.profile()));
  }

  private static String names(List<String> names) {
    return String.join(", ", names);
  }

  /// What the rule says of each verb; refused ones with reason and cure.
  static List<String> verbs(Session session, PoolView pool) {
    Table verbs = new Table(Column.left(""), Column.left(""));
    for (Verb verb : Verb.values()) {
      Verdict verdict = pool.verbs().get(verb);
      if (verdict == null) {
        continue;
      }
      verbs.row(verb.words(), (verdict.allowed() ? "yes: " : "no: ") + verdict.reason());
      if (!verdict.allowed() && !verdict.cure().isEmpty()) {
        verbs.row("", "cure: " + Problems.cure(verdict.cure()));
      }
    }
    return session.table(verbs, "  ");
  }
}
