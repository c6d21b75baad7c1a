// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.store.metadata;

import io.varve.engine.ProblemCode;
import io.varve.engine.RefusedException;
import io.varve.engine.internal.store.host.LocalHost;
import io.varve.engine.internal.store.host.MountHazard;
import io.varve.engine.internal.store.pool.PoolDirectory;
import io.varve.engine.internal.store.pool.Problems;
import io.varve.engine.internal.store.row.RowTable;
import io.varve.image.words.ShellWord;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.UUID;
import org.jspecify.annotations.Nullable;

/// Keeps a virtual pool to one host while any host's mount of it is unsafe, and a shared pool to
/// the members of its cluster, whose mounts were probed when they joined it.
///
/// Every commit records its host and that host's [MountHazard]. A host may change the pool if no
/// other host is recorded, or if all mounts are safe. Thread-safe.
final class HostAdmission {
  /// A server notices a remount after this time.
  private static final Duration RECHECK = Duration.ofSeconds(10);

  private record Probe(LocalHost host, HostRow row, long nanos) {}

  private final PoolDirectory poolDir;
  private final Path home;
  private volatile @Nullable Probe probe;

  HostAdmission(PoolDirectory poolDir, Path home) {
    this.poolDir = poolDir;
    this.home = home;
  }

  /// Why this host must not change the pool, or null.
  @Nullable RefusedException refusal(Tables tables) {
    if (!poolDir.virtual()) {
      return null;
    }
    Probe own = probe();
    ClusterRow shared = ClusterRow.of(tables, poolDir.row().id()).orElse(null);
    if (shared != null) {
      MountHazard hazard = shared.trusted() ? null : own.row.hazard();
      return !isMemberOf(shared.cluster())
          ? notMember()
          : hazard == null ? null : hazard.refusal(poolDir.root());
    }
    for (HostRow other : hosts(tables)) {
      HostRow unsafe = own.row.hazard() != null ? own.row : other;
      MountHazard hazard = unsafe.hazard();
      if (hazard != null && !own.host.is(other.id(), other.bootId())) {
        String pool = poolDir.row().name();
        return new RefusedException(
            ProblemCode.NOT_ALLOWED_HERE,
            "pool '%s' is also used by host %s, and cannot be shared: its mount on %s %s"
                .formatted(pool, other.name(), unsafe.name(), hazard.reason()),
            ("%s Do that on every host, and then make any change from %s, which records it. If it"
                    + " no longer uses the pool: varve pool remove-host %s %s.")
                .formatted(hazard.fix(), other.name(), pool, ShellWord.of(other.name())));
      }
    }
    return null;
  }

  private boolean isMemberOf(UUID cluster) {
    return Problems.guard(() -> cluster.equals(LocalHost.clusterOf(home)));
  }

  private RefusedException notMember() {
    String pool = poolDir.row().name();
    return new RefusedException(
        ProblemCode.NOT_ALLOWED_HERE,
        "pool '%s' is shared by a cluster, and this home (%s) is not a member"
            .formatted(pool, home),
        "Use a host of that cluster, or join it. If the cluster no longer uses the pool: varve pool"
            + " unshare "
            + pool
            + ".");
  }

  /// Records this host in a transaction that is about to commit.
  ///
  /// @throws RefusedException if this host must not change the pool. Forgetting a host is allowed,
  ///   because that is the way out
  void admit(Tables before, Tables changed) {
    RefusedException refusal = refusal(changed);
    if (refusal == null) {
      record(changed);
    } else if (hosts(changed).size() >= hosts(before).size()
        || ClusterRow.of(changed, poolDir.row().id()).isPresent()) {
      throw refusal;
    }
  }

  /// Replaces this host's row, also if it was recorded under an earlier name.
  void record(Tables tables) {
    if (poolDir.virtual()) {
      Probe own = probe();
      RowTable<HostRow> rows = table(tables);
      rows.list().stream()
          .filter(row -> own.host.is(row.id(), row.bootId()) && !row.id().equals(own.row.id()))
          .forEach(row -> rows.delete(row.id()));
      rows.put(own.row);
    }
  }

  private List<HostRow> hosts(Tables tables) {
    return table(tables).list();
  }

  private RowTable<HostRow> table(Tables tables) {
    return HostRow.ROWS.in(tables, poolDir.row().id());
  }

  private Probe probe() {
    Probe known = probe;
    long now = System.nanoTime();
    if (known == null || now - known.nanos > RECHECK.toNanos()) {
      known =
          Problems.guard(() -> {
            LocalHost host = LocalHost.of(home);
            MountHazard hazard = MountHazard.of(poolDir.root());
            return new Probe(host, new HostRow(host.id(), host.name(), host.bootId(), hazard), now);
          });
      probe = known;
    }
    return known;
  }
}
