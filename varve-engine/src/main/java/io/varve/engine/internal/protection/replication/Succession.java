// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.protection.replication;

import io.varve.engine.ProblemCode;
import io.varve.engine.RefusedException;
import io.varve.engine.catalog.CatalogTx;
import io.varve.engine.catalog.SnapshotRow;
import io.varve.engine.internal.store.lifecycle.ReplicaRow;
import io.varve.engine.internal.store.lifecycle.SourceId;
import io.varve.engine.internal.store.lifecycle.SuccessionRow;
import io.varve.engine.internal.store.pool.Context;
import java.io.IOException;
import java.util.List;
import java.util.UUID;

/// Decides on the receiver which disk a replica follows. Only a higher generation replaces its
/// source.
final class Succession {
  /// The largest generation that a peer may name.
  static final long MAX_GENERATION = 1L << 53;

  private static final int MAX_HOST = 255;

  /// Where the snapshot ids of `locate` and `succeed` begin.
  private static final int FIRST_ID = 5;

  private final ReplicaPool pool;
  private final Context context;
  private final WireProtocol wire;

  Succession(ReplicaPool pool, WireProtocol wire) {
    this.pool = pool;
    this.context = pool.parts().context();
    this.wire = wire;
  }

  private record Stored(String name, ReplicaRow row, SuccessionRow succession) {
    long generation() {
      return succession.generation();
    }

    boolean isOf(SourceId source) {
      SourceId recorded = row.source();
      return recorded != null && recorded.disk().equals(source.disk());
    }
  }

  private List<Stored> replicas() {
    return context.read(tx ->
        tx.disksOfPool(pool.poolDir().row().id()).stream()
            .filter(disk -> pool.only() == null || disk.name().equals(pool.only()))
            .flatMap(disk ->
                ReplicaRow.of(tx, disk).stream()
                    .filter(row -> row.isWritableBy(pool.sender()))
                    .map(row -> new Stored(disk.name(), row, SuccessionRow.of(tx, disk))))
            .toList());
  }

  /// `locate NAME SOURCE GENERATION VM_ID ID...`. Either side may have renamed its disk or added
  /// one, so this searches all replicas of the disk and of its VM.
  void locate(Words line) throws IOException {
    SourceId source = line.parse(2, SourceId::parse);
    boolean unknown = line.raw(3).equals(WireProtocol.NONE);
    long generation = unknown ? 0 : line.number(3, MAX_GENERATION);
    UUID vm = line.idOrNull(4);
    String name = "";
    Stored rival = null;
    long needed = 0;

    for (Stored each : replicas()) {
      boolean sameVm = vm != null && vm.equals(each.row.vmId());
      if (each.row.follows(source)) {
        generation =
            each.isOf(source) || sameVm ? Math.max(generation, each.generation()) : generation;
        name = name.isEmpty() && each.isOf(source) ? each.name : name;
        continue;
      }
      boolean former = each.succession.formerSources().contains(source.disk());
      boolean sameDisk =
          former
              || ((sameVm || each.name.equals(line.raw(1)))
                  && hasAny(pool.require(each.name, null), line));
      long least = sameDisk ? each.generation() + 1 : sameVm ? each.generation() : 0;
      if (sameDisk) {
        name = name.equals(line.raw(1)) ? name : each.name;
        generation = unknown && !former ? Math.max(generation, least) : generation;
      }
      if (least > needed) {
        needed = least;
        rival = each;
      }
    }
    if (rival == null || generation >= needed) {
      wire.line("current", Math.min(generation, MAX_GENERATION), name);
    } else {
      wire.line("superseded", rival.generation(), rival.succession.host(), name);
    }
  }

  /// `succeed NAME SOURCE GENERATION HOST ID...`
  void succeed(Words line) throws IOException {
    long generation = line.number(3, MAX_GENERATION);
    String host = host(line, 4);
    SourceId source = line.parse(2, SourceId::parse);
    Replica replica = pool.require(line.raw(1), null);
    if (!hasAny(replica, line)) {
      throw replica.unrelated();
    }
    context.write(tx -> {
      SuccessionRow now = SuccessionRow.of(tx, replica.disk());
      if (generation <= now.generation()) {
        throw superseded(replica, now);
      }
      SuccessionRow.follow(tx, replica.disk(), source, generation, host);
    });
    wire.line("done");
  }

  /// Records the generation and the host in a `head` request of the replica's source.
  void confirm(Replica replica, SourceId source, Words head) {
    long generation = head.number(6, MAX_GENERATION);
    if (generation > 0) {
      String host = host(head, 7);
      context.write(tx -> {
        requireSource(tx, replica, source);
        SuccessionRow.follow(tx, replica.disk(), source, generation, host);
      });
    }
  }

  /// @throws RefusedException if another disk has succeeded the source
  static void requireSource(CatalogTx tx, Replica replica, SourceId source) {
    if (ReplicaRow.of(tx, replica.disk()).filter(row -> !row.follows(source)).isPresent()) {
      throw superseded(replica, SuccessionRow.of(tx, replica.disk()));
    }
  }

  static RefusedException superseded(Replica replica, SuccessionRow now) {
    return new RefusedException(
        ProblemCode.DISK_EXISTS,
        "replica '%s' follows a disk that was restored on %s"
            .formatted(replica.disk().name(), SuccessionRow.describe(now.generation(), now.host())),
        "Stop replicating this disk with 'varve replica forget', or bring it back with"
            + " 'varve vm restore --failback'.");
  }

  static String host(Words line, int at) {
    if (line.raw(at).length() > MAX_HOST) {
      throw line.invalid();
    }
    return line.text(at);
  }

  private static boolean hasAny(Replica replica, Words line) {
    for (int at = FIRST_ID; line.has(at); at++) {
      SnapshotRow common = replica.received().get(line.id(at));
      if (common != null && replica.owns(common)) {
        return true;
      }
    }
    return false;
  }
}
