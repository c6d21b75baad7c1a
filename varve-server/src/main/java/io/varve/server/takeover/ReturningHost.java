// SPDX-License-Identifier: Apache-2.0
package io.varve.server.takeover;

import io.varve.engine.shared.Takeovers;
import io.varve.image.threads.Together;
import io.varve.server.runtime.ServerLog;
import io.varve.server.takeover.TakeoverRecords.Stored;
import io.varve.server.takeover.TakeoverRecords.VmReport;
import io.varve.server.takeover.TakeoverRecords.VmState;
import java.io.IOException;
import java.util.UUID;

/// Stops and removes this host's VMs that another host has taken over. It uses no pool, because an
/// evicted host cannot read one until it is mounted again.
final class ReturningHost {
  private final Takeovers engine;
  private final TakeoverRecords records;
  private final TakeoverLocks locks;
  private final UUID self;
  private final ServerLog log;

  ReturningHost(
      Takeovers engine, TakeoverRecords records, TakeoverLocks locks, UUID self, ServerLog log) {
    this.engine = engine;
    this.records = records;
    this.locks = locks;
    this.self = self;
    this.log = log;
  }

  void check() throws IOException {
    Together.each(
        records.vms(self).stream().filter(each -> each.value().state() != VmState.AT_HOME).toList(),
        this::giveUp);
  }

  /// A definition that no other host has stays here.
  private void giveUp(Stored<VmReport> stored) {
    UUID id = stored.value().id();
    String name = id == null ? stored.value().name() : engine.registered().get(id);
    if (name == null) {
      records.deleteVm(self, stored);
      return;
    }
    if (engine.powerOff(name)) {
      log.warning("stopped VM %s, whose disks were taken over".formatted(name));
    }
    boolean moved = stored.value().state() == VmState.MOVED;
    if (!moved && locks.isLocked(TakeoverLocks.running(self))) {
      return;
    }
    if (moved || !engine.definedVms().contains(name)) {
      engine.abandon(name);
      log.info("removed VM %s from this host, because another host has it now".formatted(name));
    }
    records.deleteVm(self, stored);
  }
}
