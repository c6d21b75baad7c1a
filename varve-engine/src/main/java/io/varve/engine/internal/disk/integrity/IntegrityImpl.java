// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.disk.integrity;

import io.varve.engine.DiskAddress;
import io.varve.engine.ProblemCode;
import io.varve.engine.RefusedException;
import io.varve.engine.catalog.SnapshotRow;
import io.varve.engine.integrity.Damage;
import io.varve.engine.integrity.Integrity;
import io.varve.engine.integrity.IntegrityStatus;
import io.varve.engine.integrity.ReadVerifier;
import io.varve.engine.integrity.RepairResult;
import io.varve.engine.integrity.RepairSource;
import io.varve.engine.integrity.ScrubResult;
import io.varve.engine.integrity.ScrubSchedule;
import io.varve.engine.integrity.ScrubSpec;
import io.varve.engine.internal.access.job.OperationRunner;
import io.varve.engine.internal.access.machine.VmConnector;
import io.varve.engine.internal.store.journal.Journal;
import io.varve.engine.internal.store.journal.SnapshotWatches;
import io.varve.engine.internal.store.pool.Context;
import io.varve.engine.internal.store.pool.Fence;
import io.varve.engine.internal.store.pool.PoolDirectory;
import io.varve.engine.internal.store.pool.Problems;
import io.varve.engine.internal.store.tree.ResolvedDisk;
import io.varve.engine.internal.store.tree.Resolver;
import io.varve.engine.replica.SnapshotContent;
import java.io.IOException;
import java.util.List;
import java.util.UUID;
import org.jspecify.annotations.Nullable;

/// Checksums and scrubs.
///
/// @param beforeScrub records what only the present file stamps show
public record IntegrityImpl(
    Context context,
    Journal journal,
    Resolver resolver,
    OperationRunner operations,
    VmConnector connector,
    Fence.Action beforeScrub)
    implements Integrity {

  @Override
  public ScrubResult update(ScrubSpec spec) {
    return Problems.guard(() -> pass(spec).update());
  }

  @Override
  public ScrubResult scrub(ScrubSpec spec) {
    return Problems.guard(() -> {
      journal.recoverAll(poolDir(spec.pool()));

      return pass(spec).scrub();
    });
  }

  @Override
  public ReadVerifier verifier(DiskAddress snapshot) {
    return new CopyVerifier(context, resolver.disk(snapshot), snapshot);
  }

  @Override
  public RepairResult accept(ScrubSpec spec) {
    return Problems.guard(() -> pass(spec).accept());
  }

  @Override
  public RepairResult repair(ScrubSpec spec, RepairSource source) {
    return Problems.guard(() ->
        new LayerRepair(
                context, operations, connector.writers(), writable(spec.pool()), spec, source)
            .run());
  }

  @Override
  public void adopt(DiskAddress snapshot, SnapshotContent original) {
    Problems.guard(() -> {
      ResolvedDisk disk = resolver.disk(snapshot);
      SnapshotRow row =
          context
              .read(tx -> tx.snapshot(disk.disk().id(), Resolver.snapshotName(snapshot)))
              .orElseThrow(() -> Resolver.noSnapshot(snapshot));
      new ChecksumAdoption(context, writable(disk.poolDir().row().name()))
          .run(row.layer(), original);
      return true;
    });
  }

  @Override
  public void adopt(String pool, UUID state, String file, long checksum) {
    new StateFileChecksums(context, Problems.guard(() -> writable(pool)))
        .expect(state, file, checksum);
  }

  @Override
  public boolean hasAcceptedChange(String pool, UUID snapshot) {
    return AcceptedChange.of(context, resolver.pool(pool), snapshot).isPresent();
  }

  @Override
  public List<Damage> earlyWrites(String pool) {
    return Problems.guard(() -> {
      PoolDirectory poolDir = poolDir(pool);
      return new SnapshotWatches(context, poolDir)
          .written().stream().map(row -> ScrubPass.describeWrite(context, poolDir, row)).toList();
    });
  }

  @Override
  public IntegrityStatus status(String pool) {
    return Problems.guard(() -> ScrubPass.status(context, poolDir(pool)));
  }

  @Override
  public void schedule(String pool, @Nullable ScrubSchedule schedule) {
    ScrubPass.schedule(context, Problems.guard(() -> writable(pool)), schedule);
  }

  private ScrubPass pass(ScrubSpec spec) throws IOException {
    beforeScrub.run();
    return new ScrubPass(context, connector.writers(), writable(spec.pool()), spec);
  }

  private PoolDirectory writable(String pool) throws IOException {
    PoolDirectory poolDir = poolDir(pool);
    context.requireCurrent(poolDir);
    return poolDir;
  }

  private PoolDirectory poolDir(String pool) {
    PoolDirectory poolDir = resolver.pool(pool);
    if (!poolDir.virtual()) {
      throw new RefusedException(
          ProblemCode.NOT_ALLOWED_HERE,
          "pool '%s' is on external storage, which has no frozen layers to checksum"
              .formatted(pool),
          "Use the checksums of the storage itself. To check the qcow2 metadata: varve doctor %s --deep."
              .formatted(pool));
    }
    return poolDir;
  }
}
