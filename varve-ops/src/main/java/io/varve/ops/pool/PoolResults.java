// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.pool;

import io.varve.api.pool.Capabilities;
import io.varve.api.pool.Capability;
import io.varve.api.pool.CompactionSettings;
import io.varve.api.pool.Pool;
import io.varve.api.pool.PoolKind;
import io.varve.api.pool.QuorumProfile;
import io.varve.api.pool.Storage;
import io.varve.engine.model.CompactionPolicy;
import io.varve.engine.model.PoolView;
import io.varve.engine.model.StoreView;
import io.varve.engine.policy.Verb;
import io.varve.engine.policy.Verdict;
import io.varve.ops.Enums;
import java.util.Objects;
import org.jspecify.annotations.Nullable;

/// Converts the engine's pools to results.
final class PoolResults {
  private PoolResults() {}

  static Pool of(PoolView pool) {
    return of(pool, null);
  }

  static Pool of(PoolView pool, @Nullable Boolean backup) {
    CompactionPolicy compaction = pool.compaction();
    StoreView store = pool.store();
    return new Pool(
        pool.id(),
        pool.name(),
        Enums.convert(pool.kind(), PoolKind.class),
        pool.path().toString(),
        Enums.convert(pool.profile(), QuorumProfile.class),
        new CompactionSettings(
            compaction.softDepth() == 0 ? null : compaction.softDepth(),
            compaction.deadPercent() == 0 ? null : compaction.deadPercent()),
        pool.hosts(),
        pool.witnesses(),
        pool.disks(),
        pool.snapshots(),
        pool.layers(),
        pool.allocatedBytes(),
        pool.extendedL2(),
        store == null ? null : storage(store),
        new Capabilities(
            capability(pool, Verb.STORAGE_SNAPSHOT),
            capability(pool, Verb.COMPUTE_SNAPSHOT),
            capability(pool, Verb.FAST_CLONE),
            capability(pool, Verb.FULL_CLONE)),
        pool.problem(),
        pool.undeleteFor().toSeconds(),
        backup);
  }

  private static Storage storage(StoreView store) {
    return new Storage(
        store.fileSystem(),
        store.punch(),
        store.reflink(),
        store.directIo(),
        store.sparse(),
        store.locks(),
        store.blockSize(),
        store.totalBytes(),
        store.freeBytes());
  }

  private static Capability capability(PoolView pool, Verb verb) {
    Verdict verdict = Objects.requireNonNull(pool.verbs().get(verb));
    return new Capability(
        verdict.allowed(), verdict.reason(), verdict.cure().isEmpty() ? null : verdict.cure());
  }
}
