// SPDX-License-Identifier: Apache-2.0
package io.varve.vm.qmp;

import io.varve.engine.vm.GuestMigration;
import io.varve.engine.vm.GuestPhase;
import io.varve.engine.vm.VmException;

/// Observes the migration of plain QEMU, which its user starts.
record QmpMigration(Monitor monitor) implements GuestMigration {
  @Override
  public GuestPhase phase() throws VmException {
    String status = monitor.ask("query-status").part("return").textOrNone("status");
    if (status.equals("inmigrate")) {
      return GuestPhase.INCOMING;
    }
    if (Migration.isUnderWay(monitor.ask("query-migrate").part("return"))) {
      return GuestPhase.MIGRATING;
    }
    return switch (status) {
      case "finish-migrate" -> GuestPhase.MIGRATING;
      case "postmigrate" -> GuestPhase.DEPARTED;
      case "running" -> GuestPhase.RUNNING;
      default -> GuestPhase.PAUSED;
    };
  }

  @Override
  public void cancel() throws VmException {
    monitor.ask("migrate_cancel");
  }
}
