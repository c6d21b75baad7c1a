// SPDX-License-Identifier: Apache-2.0
package io.varve.api.host;

import io.varve.api.Doc;
import java.util.List;
import org.jspecify.annotations.Nullable;

@Doc("What would happen if a host failed.")
public record TakeoverPlan(
    String host,
    @Doc("Why no pool would be taken over automatically; null if the pools' settings apply.")
        @Nullable String suspended,
    @Doc("The steps that fence it.") List<String> fencing,
    List<PoolTakeover> pools,
    @Doc("Its libvirt VMs that have disks in shared pools.") List<Vm> vms) {
  public record Vm(
      String name,
      @Doc("Why no other host can run it; null if one can.") @Nullable String obstacle,
      @Doc("The host that would get it now; null if none would.") @Nullable String host,
      @Doc("False if it would run there without enough free memory.") boolean fits) {}
}
