// SPDX-License-Identifier: Apache-2.0
package io.varve.vm.qmp;

import io.varve.engine.vm.InsideSnapshots;
import io.varve.engine.vm.NewLayer;
import io.varve.engine.vm.SwitchOrder;
import io.varve.engine.vm.SwitchOutcome;
import io.varve.engine.vm.VmDisk;
import io.varve.engine.vm.VmException;
import java.io.Closeable;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import org.jspecify.annotations.Nullable;

/// Orders to QEMU for snapshots inside images.
final class ImageSnapshots implements InsideSnapshots, Closeable {
  /// Connects to the guest's agent.
  interface Guest {
    GuestFreeze connect() throws VmException;
  }

  /// Lists the parts of the VM's state that a snapshot leaves out.
  interface Omissions {
    List<String> list() throws VmException;
  }

  private final Omissions omissions;
  private final Monitor monitor;
  private final Guest guest;

  /// While the VM lacks disks, and its guest stands.
  private @Nullable ExitDelay lent;

  ImageSnapshots(Monitor monitor, Guest guest, Omissions omissions) {
    this.omissions = omissions;
    this.monitor = monitor;
    this.guest = guest;
  }

  @Override
  public SwitchOutcome take(List<VmDisk> disks, String name, boolean quiesce) throws VmException {
    return take(disks, name, new SwitchOrder(quiesce, null));
  }

  @Override
  public SwitchOutcome take(List<VmDisk> disks, String name, SwitchOrder how) throws VmException {
    List<String> omitted = omissions.list();
    if (how.quiesce()) {
      try (ExitDelay _ = new ExitDelay(QmpVm.longestExit(how));
          GuestFreeze freeze = guest.connect()) {
        ImageOrder order = new ImageOrder(monitor, disks, name);
        return new QuietSwitch(monitor, order, freeze)
            .run(how.freezeTimeoutOrDefault())
            .and(omitted);
      }
    }
    ImageOrder order = new ImageOrder(monitor, disks, name);
    order.flush();
    long start = System.nanoTime();
    order.run();
    Duration pause = Duration.ofNanos(System.nanoTime() - start);
    return new SwitchOutcome(0, false, pause, monitor.lostWrites()).and(omitted);
  }

  @Override
  public SwitchOutcome takeWithMemory(List<VmDisk> disks, String name) throws VmException {
    List<String> omitted = omissions.list();
    ImageOrder order = new ImageOrder(monitor, disks, name);
    order.flush();
    ImageJob.SAVE.dismiss(monitor);
    long start = System.nanoTime();
    ImageJob.SAVE.begin(monitor, order.nodes(), name);
    VmException failure = ImageJob.SAVE.failure(monitor).orElse(null);
    Duration pause = Duration.ofNanos(System.nanoTime() - start);
    ImageJob.SAVE.dismiss(monitor);
    if (failure != null) {
      throw failure;
    }
    return new SwitchOutcome(0, true, pause, monitor.lostWrites()).and(omitted);
  }

  @Override
  public long memoryBytes() throws VmException {
    Answer memory = monitor.ask("query-memory-size-summary").part("return");
    return memory.number("base-memory") + memory.numberOrNone("plugged-memory");
  }

  @Override
  public SwitchOutcome load(List<VmDisk> disks, String name) throws VmException {
    try (ExitDelay _ = new ExitDelay(QmpVm.LONGEST_EXIT)) {
      return loadAll(disks, name);
    }
  }

  private SwitchOutcome loadAll(List<VmDisk> disks, String name) throws VmException {
    ImageOrder order = new ImageOrder(monitor, disks, name);
    Preconditions.requireNoBlockJob(monitor);
    // QEMU cannot revert an image that has dirty bitmaps, and finds out after the first disk.
    NodeBitmaps.of(monitor).remove(order.nodes());
    ImageJob.LOAD.dismiss(monitor);
    Standstill still = new Standstill(monitor);
    boolean runs = still.mark();
    long start = System.nanoTime();
    try {
      ImageJob.LOAD.begin(monitor, order.nodes(), name);
    } catch (RefusalException e) {
      if (runs) {
        Mark.RESUME.clear(monitor);
      }
      throw e;
    }
    VmException failure = ImageJob.LOAD.failure(monitor).orElse(null);
    if (failure != null) {
      // QEMU changes the disks first. A VM whose memory it could not read is left standing.
      GuestReset.run(monitor);
    }
    if (runs) {
      still.go();
    }
    Duration pause = Duration.ofNanos(System.nanoTime() - start);
    List<String> troubles = new ArrayList<>(monitor.lostWrites());
    if (failure != null) {
      troubles.add(noMemory(failure));
    }
    return new SwitchOutcome(0, failure == null, pause, troubles);
  }

  private static String noMemory(VmException e) {
    return "The snapshot's memory does not fit this VM, so the guest was rebooted: "
        + e.getMessage()
        + ".";
  }

  @Override
  public void delete(VmDisk disk, String name, String id) throws VmException {
    Preconditions.requireNoMigration(monitor);
    Map<String, ?> which =
        Json.object("device", BlockNodes.of(monitor).require(disk).root(), "id", id, "name", name);
    monitor.send("blockdev-snapshot-delete-internal-sync", which).await(ImageOrder.LONGEST);
  }

  @Override
  public void letGo(List<VmDisk> disks) throws VmException {
    close();
    lent = new ExitDelay(QmpVm.LONGEST_EXIT);
    new LentDisks(monitor).take(disks);
  }

  @Override
  public void giveBack(List<NewLayer> disks) throws VmException {
    try (ExitDelay _ = new ExitDelay(QmpVm.LONGEST_EXIT)) {
      new LentDisks(monitor).giveBack(disks);
    }
    close();
  }

  /// The program may end from now on.
  @Override
  public void close() {
    if (lent != null) {
      lent.close();
      lent = null;
    }
  }

  @Override
  public boolean settle() throws VmException {
    ImageJob.SAVE.dismiss(monitor);
    Answer load = ImageJob.LOAD.ended(monitor).orElse(null);
    if (load != null && load.has("error") && !monitor.isRunning()) {
      GuestReset.run(monitor);
    }
    if (Mark.RESUME.in(BlockNodes.of(monitor)).isPresent()) {
      new Standstill(monitor).go();
    }
    return load != null;
  }

  @Override
  public void forget() throws VmException {
    ImageJob.LOAD.dismiss(monitor);
  }
}
