// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.admin.cluster;

import io.varve.engine.BusyException;
import io.varve.engine.DiskAddress;
import io.varve.engine.ProblemCode;
import io.varve.engine.internal.access.attach.MigrationRows;
import io.varve.engine.internal.access.job.OperationRunner;
import io.varve.engine.internal.access.machine.VmConnector;
import io.varve.engine.internal.store.pool.Context;
import io.varve.engine.internal.store.pool.Problems;
import io.varve.engine.serve.Attachment;
import io.varve.engine.serve.ClientProcess;
import io.varve.engine.shared.Host;
import io.varve.engine.shared.Migration;
import io.varve.engine.shared.Migrations;
import java.util.List;
import java.util.Set;
import java.util.UUID;
import org.jspecify.annotations.Nullable;

/// Takes the locks for the transactions of [MigrationRows].
public final class MigrationsImpl implements Migrations {
  private final Context context;
  private final OperationRunner operations;
  private final MigrationRows rows;

  public MigrationsImpl(Context context, OperationRunner operations, VmConnector connector) {
    this.context = context;
    this.operations = operations;
    this.rows = new MigrationRows(context, connector.writers().rows());
  }

  @Override
  public List<Migration> list() {
    return Problems.guard(rows::list);
  }

  @Override
  public @Nullable Migration ofDisk(UUID pool, UUID disk) {
    return Problems.guard(() -> context.read(tx -> rows.of(tx, pool, disk))).orElse(null);
  }

  @Override
  public Migration begin(
      @Nullable String vm,
      List<DiskAddress> disks,
      Host target,
      Migration.Mode mode,
      @Nullable ClientProcess process) {
    UUID id =
        operations.onMigratingDisks(disks, found -> rows.begin(found, vm, target, mode, process));
    return list().stream()
        .filter(each -> each.id().equals(id))
        .findFirst()
        .orElseThrow(() ->
            new BusyException(
                ProblemCode.CONFLICT, "the owner of the disks has changed", "Try again."));
  }

  @Override
  public void markArrived(Migration migration) {
    Problems.guard(() -> {
      rows.markArrived(migration);
      return true;
    });
  }

  @Override
  public Attachment.Owner self(String server) {
    return rows.self(server);
  }

  /// No operation starts on a moving file, so only the served disks need locks.
  @Override
  public void handOver(
      Migration migration, Attachment.Owner receiver, Set<ClientProcess> clients, Runnable close) {
    List<DiskAddress> served =
        migration.servedDisks().stream()
            .filter(Migration.Disk::intact)
            .map(Migration.Disk::address)
            .toList();
    operations.onMigratingDisks(
        served,
        _ -> {
          close.run();
          rows.handOver(migration, receiver, clients);
          return true;
        });
  }

  @Override
  public void abort(Migration migration, boolean force) {
    Problems.guard(() -> {
      rows.abort(migration, force);
      return true;
    });
  }
}
