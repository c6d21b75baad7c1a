// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.host;

import io.varve.engine.recovery.PlannedRestores;
import java.util.Comparator;
import java.util.HashMap;
import java.util.List;
import java.util.Map;

/// Orders the VMs of a host restore. If the pool cannot hold them all, the smallest go first, so
/// that their names do not decide which ones are restored.
final class RestoreOrder {
  /// The dry run of one VM's restore.
  interface Preview<V> {
    /// Adds the VM to `planned`. Returns false if the pool lacks the space for it.
    boolean fits(V vm, PlannedRestores planned);
  }

  private RestoreOrder() {}

  /// @param vms in the order in which they share the most data
  static <V> List<V> of(List<V> vms, PlannedRestores before, Preview<V> preview) {
    PlannedRestores all = before.withoutVms();
    if (vms.stream().allMatch(vm -> preview.fits(vm, all))) {
      return vms;
    }
    Map<V, Long> sizes = new HashMap<>();
    for (V vm : vms) {
      PlannedRestores alone = before.withoutVms();
      sizes.put(vm, preview.fits(vm, alone) ? alone.bytes() : Long.MAX_VALUE);
    }
    return vms.stream().sorted(Comparator.comparing(vm -> sizes.getOrDefault(vm, 0L))).toList();
  }
}
