// SPDX-License-Identifier: Apache-2.0
package io.varve.vm.qmp;

import io.varve.engine.vm.VmException;

/// Resets a guest without making QEMU exit.
final class GuestReset {
  private GuestReset() {}

  /// With `-no-reboot`, QEMU exits at a reset. Suspending that action does not help: SeaBIOS
  /// answers a reset with one of its own, at an unknown time.
  static void requirePossible(Monitor monitor) throws VmException {
    if (monitor.process().map(QemuProcess::exitsOnReboot).orElse(false)) {
      throw new VmException(
          "QEMU would exit when the guest is reset, because it was started with -no-reboot or"
              + " -action reboot=shutdown",
          Preconditions.REVERT_OFFLINE);
    }
  }

  static void run(Monitor monitor) throws VmException {
    // The action may also have been set through a monitor, and QEMU does not report it.
    monitor.ask("set-action", "reboot", "reset");
    monitor.ask("system_reset");
  }
}
