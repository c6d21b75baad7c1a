// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.disk.snapshot;

import io.varve.engine.DiskAddress;
import io.varve.engine.DiskMoment;
import io.varve.engine.VarveException;
import io.varve.engine.catalog.DiskRow;
import io.varve.engine.catalog.SnapshotRow;
import io.varve.engine.internal.access.job.JobRunner;
import io.varve.engine.internal.access.job.OperationRunner;
import io.varve.engine.internal.access.machine.VmConnector;
import io.varve.engine.internal.disk.merge.Reaper;
import io.varve.engine.internal.disk.merge.TakenSnapshot;
import io.varve.engine.internal.disk.snapshot.storage.DiskSnapshots;
import io.varve.engine.internal.store.lifecycle.MirrorRow;
import io.varve.engine.internal.store.lifecycle.RestoreRow;
import io.varve.engine.internal.store.pool.Context;
import io.varve.engine.internal.store.pool.PoolLocks;
import io.varve.engine.internal.store.pool.Problems;
import io.varve.engine.internal.store.tree.Layers;
import io.varve.engine.internal.store.tree.Policy;
import io.varve.engine.internal.store.tree.ResolvedDisk;
import io.varve.engine.internal.store.tree.Resolver;
import io.varve.engine.model.VmSnapshotSpec;
import io.varve.engine.policy.Verb;
import io.varve.engine.shared.OtherHosts;
import io.varve.image.storage.ImageUse;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.Optional;
import java.util.Set;
import java.util.UUID;

/// Provides a stable view of a disk's current state to operations that read it. If a VM writes to
/// the disk, the operation reads a temporary live snapshot.
public record DiskMoments(
    Context context,
    Resolver resolver,
    OperationRunner operations,
    VmConnector connector,
    Reaper reaper,
    JobRunner jobRunner,
    DiskSnapshots diskSnapshots) {

  /// @param source a disk, or a snapshot, which is returned unchanged
  public DiskMoment of(DiskAddress source) throws IOException {
    if (source.snapshot() == null) {
      RestoreRow.requireComplete(context, resolver.disk(source).disk());
      MirrorRow.requireComplete(context, resolver.disk(source).disk());
    }
    if (source.snapshot() != null || !operations.opening(source, this::isWritten)) {
      if (source.snapshot() == null) {
        operations
            .drift()
            .find(resolver.disk(source))
            .ifPresent(why -> context.warn("the disk may lack its VM's newest data", why));
      }
      return new Unchanged(source);
    }
    ResolvedDisk disk = resolver.disk(source);
    OtherHosts.Order request =
        new OtherHosts.Order(
            DiskAddress.parseDisk(disk.address()),
            null,
            null,
            null,
            VmSnapshotSpec.PLAIN,
            Set.of());
    Optional<OtherHosts.Taken> atOwner =
        SnapshotForwarding.atOwner(context, resolver, connector, request);
    if (atOwner.isPresent()) {
      return reading(source, disk, atOwner.get().name());
    }
    return operations.onDisk(
        source,
        found ->
            isWritten(found)
                ? reading(source, found, takeTemporary(found))
                : new Unchanged(source));
  }

  /// Returns the snapshot's name. The caller holds the family's lock.
  public String takeTemporary(ResolvedDisk found) throws IOException {
    Policy.require(context, found.poolDir(), Verb.STORAGE_SNAPSHOT);
    return diskSnapshots.takeToRead(found);
  }

  private DiskMoment reading(DiskAddress source, ResolvedDisk found, String name)
      throws IOException {
    SnapshotRow row = resolver.storageSnapshot(found.disk(), source.at(name));
    return new Taken(
        source.at(name), found, row, context.locks().reading(found.poolDir(), row.id()));
  }

  /// False on external storage, where not even a snapshot can be read while a VM has the image
  /// open.
  private boolean isWritten(ResolvedDisk found) throws IOException {
    Path file = found.poolDir().file(Layers.active(context, found.disk()));
    return found.poolDir().virtual() && Files.exists(file) && ImageUse.of(file).written();
  }

  private record Unchanged(DiskAddress address) implements DiskMoment {
    @Override
    public void close() {}
  }

  private final class Taken implements DiskMoment {
    private final DiskAddress address;
    private final ResolvedDisk disk;
    private final SnapshotRow snapshot;
    private final PoolLocks.Held reading;

    private Taken(
        DiskAddress address, ResolvedDisk disk, SnapshotRow snapshot, PoolLocks.Held reading) {
      this.address = address;
      this.disk = disk;
      this.snapshot = snapshot;
      this.reading = reading;
    }

    @Override
    public DiskAddress address() {
      return address;
    }

    @Override
    public void close() {
      try (reading) {
        Optional<DiskRow> now = context.read(tx -> tx.disk(disk.disk().id()));
        if (now.isPresent()) {
          DiskAddress named = DiskAddress.disk(disk.poolDir().row().name(), now.get().name());
          List<UUID> jobs = operations.onSnapshots(named, this::delete);
          // Merge now, or a nightly backup would add one layer to the chain each night.
          Problems.guard(() -> jobRunner.runAll(job -> jobs.contains(job.id())));
        }
      } catch (IOException | VarveException e) {
        // The data that was read is valid, so the operation succeeds.
        context.warn("the temporary snapshot of %s was not deleted".formatted(disk.address()), e);
      }
    }

    /// Returns the jobs that merge its layer.
    private List<UUID> delete(ResolvedDisk found) throws IOException {
      Optional<SnapshotRow> row =
          context
              .read(tx -> TakenSnapshot.unneeded(tx, snapshot.layer()))
              .filter(now -> now.name().equals(snapshot.name()));
      if (row.isEmpty()) {
        return List.of();
      }
      String shown = found.disk().name() + "@" + row.get().name();
      return reaper
          .delete(found.poolDir(), found.disk().family(), List.of(row.get()), List.of(shown))
          .jobs();
    }
  }
}
