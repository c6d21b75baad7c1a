// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.access.machine;

import io.varve.engine.internal.store.pool.Context;
import io.varve.engine.internal.store.pool.EngineCall;
import io.varve.engine.vm.DefinedVm;
import io.varve.engine.vm.VmException;
import java.io.IOException;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import java.util.function.Predicate;
import org.jspecify.annotations.Nullable;

/// The definitions of the registered VMs, as this command has read them. It reads many at once.
/// Thread-safe.
record StoredDefinitions(Context context) {
  /// The entries of one VM. A change removes the slot, which also discards a read in progress.
  static final class Slot {

    volatile @Nullable DefinedVm defined;

    /// What [#defined] refers to: paths, the IDs of their disks, and the names of served disks.
    volatile @Nullable Set<Object> named;
  }

  private record Slots(Map<String, Slot> byName) {}

  private Map<String, Slot> slots() {
    return context.cache().get(Slots.class, () -> new Slots(new ConcurrentHashMap<>())).byName;
  }

  Slot of(RegisteredVm vm) {
    return slots().computeIfAbsent(vm.name(), _ -> new Slot());
  }

  void invalidate(String vm) {
    slots().remove(vm);
  }

  /// Reads the definitions that these VMs lack, with one listing of each hypervisor. A VM that this
  /// misses must be read by itself, which also reports a failure.
  void readMissingDefinitions(List<RegisteredVm> vms) throws IOException {
    Map<String, Set<String>> missing = new HashMap<>();
    for (RegisteredVm vm : vms) {
      if (vm.hasDefinition() && vm.id() != null && of(vm).defined == null) {
        missing.computeIfAbsent(hypervisor(vm), _ -> new HashSet<>()).add(vm.id());
      }
    }
    for (Map.Entry<String, Set<String>> each : missing.entrySet()) {
      try {
        if (EngineCall.silent(each.getKey()) == null) {
          readDefinitions(each.getKey(), each.getValue()::contains);
        }
      } catch (VmException e) {
        EngineCall.isSilent(each.getKey(), e);
      }
    }
  }

  /// Reads definitions now, and keeps those of registered VMs.
  ///
  /// @param address any address on their hypervisor
  List<DefinedVm> readDefinitions(String address, Predicate<String> ids) throws IOException {
    String hypervisor = VmLinks.addressBeside(address, "*");
    Map<@Nullable String, Slot> byId = new HashMap<>();
    for (RegisteredVm vm : new VmCatalog(context).cached()) {
      if (vm.hasDefinition() && hypervisor(vm).equals(hypervisor)) {
        byId.put(vm.id(), of(vm));
      }
    }
    List<DefinedVm> vms =
        VmLinks.of(address).definedVms(address.substring(address.indexOf(':') + 1), ids);
    for (DefinedVm vm : vms) {
      Slot slot = byId.get(vm.identity().id());
      if (slot != null) {
        slot.defined = vm;
        slot.named = null;
      }
    }
    return vms;
  }

  private static String hypervisor(RegisteredVm vm) {
    return VmLinks.addressBeside(vm.guestAddress(), "*");
  }
}
