// SPDX-License-Identifier: Apache-2.0
package io.varve.vm.qmp;

import io.varve.engine.vm.GuestMigration;
import io.varve.engine.vm.GuestPhase;
import io.varve.engine.vm.VmException;
import java.nio.file.Path;
import java.util.List;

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
  public List<String> cachedDevices(List<Path> files) throws VmException {
    return BlockNodes.of(monitor).devices().stream()
        .filter(device -> files.contains(device.disk().file()))
        .filter(device -> !"true".equals(device.fileNode().reported().get("cache.direct")))
        .map(device -> device.disk().device())
        .toList();
  }

  @Override
  public void cancel() throws VmException {
    monitor.ask("migrate_cancel");
  }
}
