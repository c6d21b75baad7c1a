// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.protection;

import io.varve.api.Permission;
import io.varve.api.protection.Domain;
import io.varve.api.protection.ProtectionOperations;
import io.varve.ops.Handlers;
import io.varve.ops.OperationContext;
import io.varve.ops.machine.LibvirtDomains;
import io.varve.ops.policy.PolicyResolver;
import io.varve.ops.system.Overviews;
import io.varve.ops.vm.VmAddresses;
import java.util.List;

/// The handlers of [ProtectionOperations].
public final class ProtectionHandlers {
  private ProtectionHandlers() {}

  public static void register(Handlers handlers) {
    handlers.add(ProtectionOperations.PROTECT, PolicyChange::protect);
    handlers.add(ProtectionOperations.PROTECT_GROUP, GroupPolicy::protect);
    handlers.add(ProtectionOperations.UNPROTECT, ProtectionEnd::unprotect);
    handlers.add(
        ProtectionOperations.SHOW_POLICY,
        (request, context) -> new PolicyResolver(context).show(request.vm()));
    handlers.add(ProtectionOperations.LIST_RULES, HostRuleRun::list);
    handlers.add(ProtectionOperations.PROTECT_HOST, HostRuleRun::protect);
    handlers.add(ProtectionOperations.UNPROTECT_HOST, HostRuleRun::unprotect);
    handlers.add(ProtectionOperations.LIST_DOMAINS, (_, context) -> domains(context));
    handlers.add(
        ProtectionOperations.STATUS,
        (_, context) ->
            Overviews.status(
                context,
                () -> context.caller().has(Permission.ADMINISTER) ? domains(context) : List.of()));
  }

  private static List<Domain> domains(OperationContext context) {
    return new LibvirtDomains(context)
        .unregistered().stream()
            .map(address -> new Domain(address.substring(VmAddresses.LIBVIRT.length())))
            .toList();
  }
}
