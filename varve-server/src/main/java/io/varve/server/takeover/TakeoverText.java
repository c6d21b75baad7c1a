// SPDX-License-Identifier: Apache-2.0
package io.varve.server.takeover;

import io.varve.api.host.HostTakenOver;
import java.util.ArrayList;
import java.util.List;

/// The result of a takeover, for the server's log and the command line.
public final class TakeoverText {
  private TakeoverText() {}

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
      String state = vm.started() ? "started on" : vm.defined() ? "defined on" : "not moved to";
      String rest =
          vm.problem() != null
              ? ": " + vm.problem()
              : vm.started() ? "" : "; it is off until you start it there with virsh";
      lines.add("VM %s: %s %s%s".formatted(vm.name(), state, result.by(), rest));
    }
    return lines;
  }
}
