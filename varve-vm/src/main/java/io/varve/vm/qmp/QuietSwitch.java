// SPDX-License-Identifier: Apache-2.0
package io.varve.vm.qmp;

import io.varve.engine.vm.Freeze;
import io.varve.engine.vm.SwitchOutcome;
import io.varve.engine.vm.VmException;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.TimeoutException;

/// Snapshots disks while the guest's file systems are frozen. Varve flushes the files first: QEMU
/// would do that inside the transaction, and serve no socket meanwhile, not even the agent's.
final class QuietSwitch {
  private final Monitor monitor;
  private final DiskOrder disks;
  private final GuestFreeze guest;

  QuietSwitch(Monitor monitor, DiskOrder disks, GuestFreeze guest) {
    this.monitor = monitor;
    this.disks = disks;
    this.guest = guest;
  }

  SwitchOutcome run(Duration freezeTimeout) throws VmException {
    disks.prepare();
    disks.flush();
    List<String> troubles = new ArrayList<>();
    long start = System.nanoTime();
    Monitor.Call call;
    int frozen;
    boolean inTime;
    boolean thawed = false;
    try {
      frozen = guest.begin(freezeTimeout);
      requireFlushed();
      call = disks.send();
      inTime = call.isOver(guest.left());
    } catch (VmException e) {
      disks.undo(e);
      throw e;
    } finally {
      thawed = guest.end();
    }
    Duration pause = Duration.ofNanos(System.nanoTime() - start);
    disks.finish(call);
    if (!inTime) {
      troubles.add("The guest was thawed before its disks had switched.");
    }
    if (guest.hasLapsed()) {
      frozen = 0;
      troubles.add(Freeze.LAPSED);
    }
    if (!thawed) {
      troubles.add("The guest agent did not confirm that the file systems are thawed.");
    }
    troubles.addAll(monitor.lostWrites());
    return new SwitchOutcome(inTime ? frozen : 0, false, pause, troubles);
  }

  private void requireFlushed() throws VmException {
    CompletableFuture<Void> flushed =
        CompletableFuture.runAsync(
            disks::flushOnce, task -> Thread.ofPlatform().daemon().start(task));
    try {
      Waits.get(flushed, guest.left());
    } catch (ExecutionException | TimeoutException e) {
      throw new VmException(
          "the host took too long to flush the disks while the guest's file systems were frozen",
          "Try again when the host is less busy, or omit --quiesce.",
          e);
    }
  }
}
