// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.protection;

import io.varve.api.protection.ProtectionOperations;
import io.varve.api.relocate.RelocateOperations;
import io.varve.ops.Handlers;
import io.varve.ops.OperationContext;
import io.varve.ops.machine.LibvirtDomains;
import io.varve.ops.policy.PolicyResolver;
import io.varve.ops.system.Overviews;
import java.io.IOException;

/// The handlers of [ProtectionOperations], and of releases, which end or continue a protection.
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
    handlers.add(ProtectionOperations.BACK_UP_HOST, ExtraBackup::run);
    handlers.add(
        ProtectionOperations.LIST_DOMAINS, (_, context) -> new LibvirtDomains(context).list());
    handlers.add(ProtectionOperations.STATUS, (_, context) -> Overviews.status(context));
    handlers.add(RelocateOperations.RELEASE_VM, VmReleases::one);
    handlers.add(RelocateOperations.RELEASE_ALL, VmReleases::all);
  }

  /// See [OperationContext#replanProtection].
  public static void replan(String vm, OperationContext context) throws IOException {
    PolicyChange.replan(vm, context);
  }
}
