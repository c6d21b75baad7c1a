// SPDX-License-Identifier: Apache-2.0
package io.varve.server.takeover;

import io.varve.engine.VarveException;
import io.varve.engine.file.AtomicFile;
import io.varve.engine.shared.PortableVm;
import io.varve.engine.shared.Takeovers;
import io.varve.engine.vm.VmFile;
import io.varve.image.threads.Together;
import io.varve.ops.failover.ClusterEvents;
import io.varve.ops.failover.VmRecord;
import io.varve.server.runtime.ServerLog;
import io.varve.server.takeover.TakeoverRecords.Stored;
import io.varve.server.takeover.TakeoverRecords.VmReport;
import io.varve.server.takeover.TakeoverRecords.VmState;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.UUID;

/// Stops and removes this host's VMs that another host has taken over. It needs no pool, because an
/// evicted host cannot read one until it is mounted again.
final class ReturningHost {
  private final Takeovers engine;
  private final TakeoverRecords records;
  private final TakeoverLocks locks;
  private final UUID self;
  private final ServerLog log;
  private final Path home;
  private final ClusterEvents events;

  ReturningHost(
      Takeovers engine,
      TakeoverRecords records,
      TakeoverLocks locks,
      UUID self,
      ServerLog log,
      Path home,
      ClusterEvents events) {
    this.home = home;
    this.events = events;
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
  private void giveUp(Stored<VmReport> stored) throws IOException {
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
      keepChanges(name, stored.value());
      engine.abandon(name);
      log.info("removed VM %s from this host, because another host has it now".formatted(name));
    }
    records.deleteVm(self, stored);
  }

  /// The VM may have been changed here while this server was down.
  private void keepChanges(String name, VmReport mark) throws IOException {
    Takeovers.LocalCopy copy = mark.digest() == null ? null : engine.localCopy(name);
    String digest = copy == null ? "" : VmRecord.digest(copy.definition(), copy.firmware());
    if (copy == null || digest.equals(mark.digest()) || hasOnlyNewLayers(name, copy, mark)) {
      return;
    }
    Path folder = home.resolve("moved").resolve(name + "-" + digest.substring(0, 8));
    AtomicFile.createFolder(folder);
    AtomicFile.of(folder.resolve("definition.xml")).write(copy.definition());
    for (VmFile file : copy.files()) {
      AtomicFile.of(folder.resolve(file.name())).write(Files.readAllBytes(file.file()));
    }
    String message =
        "it has moved without the last changes to its definition, UEFI variables or TPM state."
            + " Its former host keeps them in "
            + folder;
    log.warning("VM %s: %s".formatted(name, message));
    events.changesLeftBehind(name, message);
  }

  /// This host also points a copy that it no longer needs at each new layer, which is no change.
  private boolean hasOnlyNewLayers(String name, Takeovers.LocalCopy copy, VmReport mark) {
    PortableVm moved = mark.vm();
    try {
      return moved != null
          && VmRecord.digest(moved.definition(), copy.firmware()).equals(mark.digest())
          && engine.differsOnlyInLayers(name, moved);
    } catch (VarveException e) {
      log.warning("cannot identify the disks of VM %s: %s".formatted(name, e.reason()));
      return false;
    }
  }
}
