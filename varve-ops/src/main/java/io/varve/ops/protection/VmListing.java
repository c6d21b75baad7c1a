// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.protection;

import io.varve.api.vm.CloneOrigin;
import io.varve.api.vm.ListVms;
import io.varve.api.vm.Vm;
import io.varve.api.vm.VmList;
import io.varve.api.vm.VmOperations;
import io.varve.ops.Handlers;
import io.varve.ops.NameFilter;
import io.varve.ops.OperationContext;
import io.varve.ops.Page;
import io.varve.ops.goal.Differences;
import io.varve.ops.health.Gaps;
import io.varve.ops.health.ProtectionIndex;
import io.varve.ops.machine.VmResults;
import io.varve.ops.policy.PolicyResolver;
import io.varve.ops.sharing.OwnerHosts;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Set;

/// Lists the VMs with their protection.
public final class VmListing {
  private VmListing() {}

  public static void register(Handlers handlers) {
    handlers.add(VmOperations.LIST, VmListing::list);
  }

  private static VmList list(ListVms request, OperationContext context) {
    NameFilter filter = new NameFilter(request.match());
    OwnerHosts owners = OwnerHosts.of(context);
    Map<String, CloneOrigin> origins = VmResults.origins(context.varve());
    List<Vm> vms =
        context.varve().vms().list().stream()
            .map(vm -> VmResults.of(vm, context.varve(), owners).withOrigin(origins.get(vm.name())))
            .filter(vm -> filter.matches(vm.name()))
            .filter(vm -> request.status() == null || vm.status() == request.status())
            .toList();
    Page<Vm> page = Page.of(vms, request.limit(), request.offset());
    // Unreadable settings must not hide the VMs.
    Gaps gaps = new Gaps();
    List<Vm> listed =
        gaps.attempt("schedules", null, () -> withProtection(page.items(), context), page.items());
    gaps.all()
        .forEach(gap -> context.warn("the protection of the VMs is unknown: " + gap.reason()));
    return new VmList(listed, page.total());
  }

  /// Uses the recorded disks, so that a VM that has lost a file still shows its protection.
  private static List<Vm> withProtection(List<Vm> vms, OperationContext context) {
    PolicyResolver.All policies = new PolicyResolver(context).all();
    Set<String> stopped = Differences.stopped(Differences.read(context, goal -> goal.vm() != null));
    Map<String, List<String>> disks = new HashMap<>();
    context.internals().vmDirectory().list().forEach(vm -> disks.put(vm.name(), vm.disks()));
    return vms.stream()
        .map(vm -> {
          List<String> own = disks.getOrDefault(vm.name(), List.of());
          return vm.withProtection(
              ProtectionIndex.summary(
                  policies.of(vm.name(), own), own, stopped.contains(vm.name())));
        })
        .toList();
  }
}
