// SPDX-License-Identifier: Apache-2.0
package io.varve.vm.qmp;

import io.varve.engine.vm.VmException;
import java.nio.file.Path;
import java.util.Optional;

/// Finds the socket of the guest agent from the VM's devices.
final class AgentSocket {
  private static final String PORT = "org.qemu.guest_agent.0";
  private static final String INSTEAD = "or omit --quiesce.";

  private AgentSocket() {}

  /// The socket, or empty if the VM has no port for an agent.
  ///
  /// @throws VmException if it has a port, but no agent can be reached there
  static Optional<Path> find(Monitor monitor) throws VmException {
    Optional<String> label = chardev(monitor);
    return label.isEmpty() ? Optional.empty() : Optional.of(socket(monitor, label.get()));
  }

  /// True if a program in the guest has opened the agent's port.
  static boolean isConnected(Monitor monitor) throws VmException {
    Optional<String> label = chardev(monitor);
    if (label.isPresent()) {
      for (Answer chardev : monitor.ask("query-chardev").parts("return")) {
        if (chardev.text("label").equals(label.get())) {
          return chardev.flag("frontend-open");
        }
      }
    }
    return false;
  }

  private static Optional<String> chardev(Monitor monitor) throws VmException {
    for (GuestDevices.Entry device : GuestDevices.of(monitor)) {
      if (device.type().equals("virtserialport")
          && device.property(monitor, "name").textOrNone("return").equals(PORT)) {
        return Optional.of(device.property(monitor, "chardev").textOrNone("return"));
      }
    }
    return Optional.empty();
  }

  private static Path socket(Monitor monitor, String label) throws VmException {
    for (Answer chardev : monitor.ask("query-chardev").parts("return")) {
      if (!chardev.text("label").equals(label)) {
        continue;
      }
      if (!chardev.flag("frontend-open")) {
        throw new VmException(
            "no agent is running in the guest",
            "Install and start qemu-guest-agent there, " + INSTEAD);
      }
      Optional<String> name = QemuProcess.socketOf(chardev);
      if (name.isPresent()) {
        return monitor.socketAt(name.get());
      }
    }
    throw new VmException(
        "the guest agent is not on a unix socket",
        "Start the VM with -chardev socket,path=PATH,server=on,wait=off for it, " + INSTEAD);
  }
}
