// SPDX-License-Identifier: Apache-2.0
package io.varve.server.migration;

import io.varve.api.migration.MigratedVm;
import io.varve.api.migration.MigrationMode;
import io.varve.api.migration.VmMigration;
import io.varve.engine.shared.Migration;
import io.varve.ops.Enums;
import java.util.List;

/// Converts migrations to the API's records.
final class MigrationResults {
  private MigrationResults() {}

  static VmMigration of(Migration migration) {
    return new VmMigration(
        migration.id(),
        migration.vm(),
        migration.source().name(),
        migration.target().name(),
        Enums.convert(migration.mode(), MigrationMode.class),
        migration.arrived(),
        disks(migration));
  }

  static MigratedVm migrated(Migration migration, long durationNanos, long pauseNanos) {
    return new MigratedVm(
        migration.vm(),
        migration.source().name(),
        migration.target().name(),
        disks(migration),
        durationNanos / 1000,
        migration.servedDisks().isEmpty() ? 0 : pauseNanos / 1000);
  }

  static List<String> disks(Migration migration) {
    return migration.disks().stream().map(disk -> disk.address().toString()).toList();
  }
}
