// SPDX-License-Identifier: Apache-2.0
package io.varve.server.takeover;

import io.varve.api.host.HostTakenOver;
import java.util.ArrayList;
import java.util.List;
import java.util.Objects;

/// The result of a takeover, for the server's log and the command line.
public final class TakeoverText {
  /// The problem of a plain QEMU VM or a transient domain, which no takeover can define.

  private TakeoverText() {}

  /// False if a libvirt VM was not defined or, with `restart`, if any VM has a problem.
  public static List<String> lines(HostTakenOver result) {
    List<String> lines = new ArrayList<>();
    if (!result.fencing().isEmpty()) {
      lines.add(result.host() + ": " + String.join(", ", result.fencing()));
    }
    for (HostTakenOver.Disk disk : result.disks()) {
      lines.add(disk.disk() + ": taken over" + (disk.served() ? ", served by " + result.by() : ""));
    }
    if (result.disks().isEmpty()) {
      lines.add(result.host() + " owns no disks");
    }
    for (HostTakenOver.Vm vm : result.vms()) {
      String host = Objects.requireNonNullElse(vm.host(), result.by());
      String state = vm.started() ? "started on" : vm.defined() ? "defined on" : "not moved to";
      String rest =
          vm.problem() != null
              ? ": " + vm.problem()
              : vm.started() ? "" : "; it is off until you run: varve vm start " + vm.name();
      lines.add("VM %s: %s %s%s".formatted(vm.name(), state, host, rest));
    }
    return lines;
  }
}
