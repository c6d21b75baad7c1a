// SPDX-License-Identifier: Apache-2.0
package io.varve.vm.qmp;

import io.varve.engine.vm.VmDisk;
import io.varve.engine.vm.VmException;
import io.varve.vm.qmp.BlockNodes.Device;
import java.io.IOException;
import java.nio.channels.FileChannel;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;

/// What QEMU is to do with several disks of a VM at one instant. In this order:
///
/// 1. [#prepare] does what can be done beside the guest
/// 2. [#flush] writes out what the host has gathered of the disks: QEMU would do it in 3
/// 3. [#send] has all disks dealt with in one transaction; [#finish] takes the answer
abstract class DiskOrder {
  /// What gathers in a shorter time is flushed in a moment.
  private static final long SOON = Duration.ofMillis(100).toNanos();

  private final Monitor monitor;
  private final List<Device> devices = new ArrayList<>();

  /// @throws VmException if the VM has others in the place of these disks
  DiskOrder(Monitor monitor, BlockNodes nodes, List<VmDisk> disks) throws VmException {
    this.monitor = monitor;
    Preconditions.requireNoMigration(monitor);
    for (VmDisk disk : disks) {
      Device device = nodes.require(disk);
      Preconditions.requireQcow2(device);
      devices.add(device);
    }
  }

  Monitor monitor() {
    return monitor;
  }

  List<Device> devices() {
    return devices;
  }

  void prepare() throws VmException {}

  /// Takes back what was prepared, after a failure before the transaction.
  void undo(VmException why) {}

  /// One for each disk, as QEMU's `transaction` takes them.
  abstract List<Map<String, ?>> actions();

  /// How long the answer is waited for.
  Duration longest() {
    return monitor.patience().answer();
  }

  /// Flushes the files that the VM writes now, as any process may that can read them.
  void flush() {
    long start = System.nanoTime();
    flushOnce();
    if (System.nanoTime() - start > SOON) {
      flushOnce();
    }
  }

  void flushOnce() {
    for (Device device : devices) {
      Path file = device.disk().file();
      try (FileChannel channel = FileChannel.open(file)) {
        channel.force(false);
      } catch (IOException _) {
        // QEMU flushes it too, and tells what went wrong.
      }
    }
  }

  Monitor.Call send() throws VmException {
    return monitor.send("transaction", Json.object("actions", actions()));
  }

  /// @throws VmException if no disk was dealt with
  void finish(Monitor.Call call) throws VmException {
    try {
      call.await(longest());
    } catch (RefusalException e) {
      undo(e);
      throw e;
    }
  }

  void run() throws VmException {
    finish(send());
  }
}
