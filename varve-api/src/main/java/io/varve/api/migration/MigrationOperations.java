// SPDX-License-Identifier: Apache-2.0
package io.varve.api.migration;

import io.varve.api.Operation;
import io.varve.api.Permission;
import io.varve.api.Placement;
import java.util.List;

/// The operations that move VMs between hosts. Any host's server accepts them.
public final class MigrationOperations {
  public static final Operation<ListMigrations, List<VmMigration>> LIST =
      Operation.get("listMigrations", "/migrations", ListMigrations.class)
          .requires(Permission.VIEW, "Lists the migrations in progress")
          .runs(Placement.LOCAL)
          .returnsList(VmMigration.class);

  public static final Operation<MigrateVm, MigratedVm> MIGRATE =
      Operation.post("migrateVm", "/vms/{vm}/migrate", MigrateVm.class)
          .requires(Permission.OPERATE, "Moves a libvirt VM to another host")
          .runs(Placement.LOCAL)
          .returns(MigratedVm.class);

  public static final Operation<MigrateVm, PreparedMigration> PREPARE =
      Operation.post("prepareMigration", "/vms/{vm}/migration", MigrateVm.class)
          .requires(Permission.OPERATE, "Prepares a VM's disks for a migration by another program")
          .runs(Placement.LOCAL)
          .returns(PreparedMigration.class);

  public static final Operation<FinishMigration, MigratedVm> FINISH =
      Operation.post("finishMigration", "/vms/{vm}/migration/finish", FinishMigration.class)
          .requires(Permission.OPERATE, "Hands the disks of a migrated guest to its new host")
          .runs(Placement.LOCAL)
          .returns(MigratedVm.class);

  public static final Operation<AbortMigration, VmMigration> ABORT =
      Operation.post("abortMigration", "/vms/{vm}/migration/abort", AbortMigration.class)
          .requires(Permission.OPERATE, "Ends a migration, and leaves the VM on its host")
          .runs(Placement.LOCAL)
          .returns(VmMigration.class);

  public static final Operation<BeginMaintenance, Maintenance> BEGIN_MAINTENANCE =
      Operation.post("beginMaintenance", "/hosts/{host}/maintenance", BeginMaintenance.class)
          .requires(Permission.ADMINISTER, "Marks a host for maintenance, and migrates its VMs")
          .runs(Placement.LOCAL)
          .returns(Maintenance.class);

  public static final Operation<ShowMaintenancePlan, MaintenancePlan> PLAN_MAINTENANCE =
      Operation.get("showMaintenancePlan", "/hosts/{host}/maintenance", ShowMaintenancePlan.class)
          .requires(Permission.ADMINISTER, "Shows where a host's maintenance would put its VMs")
          .runs(Placement.LOCAL)
          .returns(MaintenancePlan.class);

  public static final Operation<EndMaintenance, Maintenance> END_MAINTENANCE =
      Operation.delete("endMaintenance", "/hosts/{host}/maintenance", EndMaintenance.class)
          .requires(Permission.ADMINISTER, "Ends the maintenance of a host")
          .runs(Placement.LOCAL)
          .returns(Maintenance.class);

  private MigrationOperations() {}
}
