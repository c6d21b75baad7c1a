// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.store.tree;

import io.varve.engine.ProblemCode;
import io.varve.engine.RefusedException;
import io.varve.engine.catalog.CatalogTx;
import io.varve.engine.catalog.MemberRow;
import io.varve.engine.catalog.PoolRow;
import io.varve.engine.internal.store.metadata.ClusterRow;
import io.varve.engine.internal.store.pool.CapabilityPolicy;
import io.varve.engine.internal.store.pool.Context;
import io.varve.engine.internal.store.pool.PoolDirectory;
import io.varve.engine.model.SnapshotKind;
import io.varve.engine.policy.Verb;
import io.varve.engine.policy.Verdict;
import java.util.List;
import java.util.Map;

/// Applies [CapabilityPolicy] to a pool.
public final class Policy {
  private Policy() {}

  static Map<Verb, Verdict> verdicts(CatalogTx tx, PoolRow pool) {
    List<MemberRow> members = tx.members(pool.id());
    int hosts = count(members, MemberRow.Role.HOST);
    int witnesses = count(members, MemberRow.Role.WITNESS);
    return ClusterRow.of(tx, pool.id()).isPresent()
        ? CapabilityPolicy.decideInCluster(pool.profile(), hosts, witnesses)
        : CapabilityPolicy.decide(pool.kind(), pool.profile(), hosts, witnesses);
  }

  private static int count(List<MemberRow> members, MemberRow.Role role) {
    return (int) members.stream().filter(m -> m.role() == role).count();
  }

  /// The kind of snapshot that a pool allows, which is always exactly one.
  public static SnapshotKind snapshotKind(Context context, PoolDirectory poolDir) {
    Verdict storage =
        context
            .<Map<Verb, Verdict>>read(tx -> verdicts(tx, poolDir.row()))
            .get(Verb.STORAGE_SNAPSHOT);
    return storage != null && storage.allowed() ? SnapshotKind.STORAGE : SnapshotKind.COMPUTE;
  }

  /// @throws RefusedException with the policy's reason and fix
  public static void require(Context context, PoolDirectory poolDir, Verb operation) {
    Verdict verdict =
        context.<Map<Verb, Verdict>>read(tx -> verdicts(tx, poolDir.row())).get(operation);
    if (verdict == null || !verdict.allowed()) {
      String reason = verdict == null ? "there is no such operation" : verdict.reason();
      throw new RefusedException(
          ProblemCode.NOT_ALLOWED_HERE,
          "no " + operation.words() + " in pool '" + poolDir.row().name() + "': " + reason,
          verdict == null ? "" : verdict.cure());
    }
  }
}
