// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.protection.restore;

import io.varve.engine.AlreadyExistsException;
import io.varve.engine.DiskAddress;
import io.varve.engine.ProblemCode;
import io.varve.engine.catalog.PoolRow;
import io.varve.engine.internal.protection.replication.TreeFetch;
import io.varve.engine.internal.protection.schedule.EngineServices;
import io.varve.engine.internal.store.journal.Steps;
import io.varve.engine.internal.store.lifecycle.RestoreRow;
import io.varve.engine.internal.store.pool.Ownership;
import io.varve.engine.recovery.Restores;
import io.varve.engine.replica.ReplicaReader;
import java.io.IOException;
import java.nio.file.Path;
import org.jspecify.annotations.Nullable;

/// Restores into disks that do not exist yet, and registers a new VM.
record NewDisks(Attempt attempt, RestorePoint point) implements RestoreTarget {
  static NewDisks of(Attempt attempt) {
    RestoreRow earlier = attempt.earlier();
    return new NewDisks(
        attempt,
        RestorePoint.select(
            attempt.inventory(), attempt.spec(), earlier == null ? null : earlier.snapshot()));
  }

  @Override
  public RestoreRow.Target firstStage() {
    return RestoreRow.Target.NEW_DISKS;
  }

  @Override
  public @Nullable String address() {
    return null;
  }

  @Override
  public boolean definesDomain() {
    return true;
  }

  @Override
  public void check(Steps steps) throws IOException {
    if (attempt.earlier() == null) {
      requireFreeNames(steps.machine() != null);
      attempt.overlays().requireAbsent();
    }
  }

  /// @param registers the VM's name must be free too
  void requireFreeNames(boolean registers) throws IOException {
    String vm = attempt.spec().name();
    PoolRow pool = attempt.overlays().poolDir().row();
    boolean registered = attempt.dependencies().connector().catalog().find(vm).isPresent();
    String cure =
        "Restore it under another name with --as NAME"
            + (registered
                ? ", or over the registered VM with --replace."
                : ", or into another pool.");
    if (registers && registered) {
      throw new AlreadyExistsException(
          ProblemCode.VM_EXISTS, "VM '" + vm + "' already exists", cure);
    }
    for (Restores.Disk disk : point.disks()) {
      boolean taken =
          attempt
              .context()
              .read(tx ->
                  tx.disk(pool.id(), disk.name()).isPresent()
                      || RestoreRow.ROWS.in(tx, pool.id()).list().stream()
                          .anyMatch(other -> other.disks().contains(disk.name())));
      if (taken) {
        throw new AlreadyExistsException(
            ProblemCode.DISK_EXISTS,
            "a disk '%s/%s' already exists".formatted(pool.name(), disk.name()),
            cure);
      }
    }
  }

  @Override
  public TreeFetch tree(ReplicaReader source) {
    return attempt.dependencies().tree(source, attempt.overlays().poolDir());
  }

  @Override
  public Path revert(DiskAddress snapshot) throws IOException {
    EngineServices services = attempt.dependencies().services();
    services.snapshots().revertAndDiscard(snapshot);
    Path active = services.disks().path(snapshot.diskOnly());
    Ownership.of(attempt.overlays().poolDir().folder()).giveOwnerTo(active);
    return active;
  }

  @Override
  public void write(Steps steps) throws IOException {
    steps.complete();
  }

  @Override
  public void register(String address) throws IOException {
    Restores.Spec spec = attempt.spec();
    if (attempt.dependencies().connector().catalog().find(spec.name()).isEmpty()) {
      new RestoredIdentity(attempt.context(), spec, point.vm()).reserveId();
      attempt.dependencies().services().vms().add(spec.name(), address);
    }
  }
}
