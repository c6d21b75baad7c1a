// SPDX-License-Identifier: Apache-2.0
package io.varve.api.host;

import io.varve.api.Doc;
import io.varve.api.Judged;
import io.varve.api.Problem;
import java.util.List;
import org.jspecify.annotations.Nullable;

@Doc("The result of a takeover.")
public record HostTakenOver(
    @Doc("The failed host.") String host,
    @Doc("The host that has its disks now.") String by,
    @Doc("The fencing steps that succeeded.") List<String> fencing,
    List<Disk> disks,
    List<Vm> vms)
    implements Judged {
  /// The problem of a VM that need not be defined on another host.
  public static final String NO_DEFINITION = "it has no persistent libvirt definition";

  public record Disk(
      @Doc("Its address.") String disk,
      @Doc("It was served, and this host exports it now.") boolean served) {}

  public record Vm(
      String name,
      @Doc("It is defined and registered on its new host.") boolean defined,
      boolean started,
      @Doc("Why it is not defined, or failed to start.") @Nullable String problem,
      @Doc("Its new host; null if it has none.") @Nullable String host) {}

  @Override
  public @Nullable Problem failedPart(Record request) {
    boolean restart = request instanceof TakeOverHost asked && asked.restart();
    return Judged.failures(
        vms.stream()
            .filter(vm -> vm.problem != null)
            .filter(vm -> restart || (!vm.defined && !NO_DEFINITION.equals(vm.problem)))
            .map(vm -> vm.name + ": " + vm.problem));
  }
}
