// SPDX-License-Identifier: Apache-2.0
package io.varve.vm.qmp;

import io.varve.engine.vm.SwitchOutcome;
import io.varve.engine.vm.VmException;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.TimeoutException;

/// Carries out an order for disks while the guest's file systems are frozen. Between the two the
/// host writes out what the guest has flushed: in the transaction QEMU would do it, and answer
/// nobody meanwhile, the agent's socket included.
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
      troubles.add("The guest reported that its file systems did not stay frozen.");
    }
    if (!thawed) {
      troubles.add("The guest's agent did not answer when it had to thaw the file systems.");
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
          "the host did not write out the disks while the guest's file systems were frozen",
          "Try again when it has less to write, or leave the file systems as they are.",
          e);
    }
  }
}
