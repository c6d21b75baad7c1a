// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.protection;

import io.varve.api.protection.GroupProtection;
import io.varve.api.protection.HostProtection;
import io.varve.api.protection.ProtectionOperations;
import io.varve.api.protection.ProtectionReport;
import io.varve.api.relocate.RelocateOperations;
import io.varve.engine.model.EventSubject;
import io.varve.ops.Handlers;
import io.varve.ops.OperationContext;
import io.varve.ops.health.CommandFailures;
import io.varve.ops.hook.Failure;
import io.varve.ops.machine.LibvirtDomains;
import io.varve.ops.policy.PolicyResolver;
import io.varve.ops.system.Overviews;
import java.io.IOException;
import java.util.ArrayList;
import java.util.List;
import java.util.Objects;
import java.util.function.Function;
import java.util.stream.Stream;

/// The handlers of [ProtectionOperations], and of releases, which end or continue a protection.
public final class ProtectionHandlers {
  private ProtectionHandlers() {}

  public static void register(Handlers handlers) {
    handlers.add(
        ProtectionOperations.PROTECT,
        (request, context) -> recorded(PolicyChange.protect(request, context), List::of, context));
    handlers.add(
        ProtectionOperations.PROTECT_GROUP,
        (request, context) ->
            recorded(GroupPolicy.protect(request, context), GroupProtection::vms, context));
    handlers.add(
        ProtectionOperations.UNPROTECT,
        (request, context) ->
            recorded(ProtectionEnd.unprotect(request, context), List::of, context));
    handlers.add(
        ProtectionOperations.SHOW_POLICY,
        (request, context) -> new PolicyResolver(context).show(request.vm()));
    handlers.add(ProtectionOperations.LIST_RULES, HostRuleRun::list);
    handlers.add(
        ProtectionOperations.PROTECT_HOST,
        (request, context) ->
            recorded(HostRuleRun.protect(request, context), HostProtection::vms, context));
    handlers.add(ProtectionOperations.UNPROTECT_HOST, HostRuleRun::unprotect);
    handlers.add(ProtectionOperations.BACK_UP_HOST, ExtraBackup::run);
    handlers.add(
        ProtectionOperations.LIST_DOMAINS, (_, context) -> new LibvirtDomains(context).list());
    handlers.add(ProtectionOperations.STATUS, (_, context) -> Overviews.status(context));
    handlers.add(RelocateOperations.RELEASE_VM, VmReleases::one);
    handlers.add(RelocateOperations.RELEASE_ALL, VmReleases::all);
  }

  /// Passes the steps that have failed on to the status.
  private static <T> T recorded(
      T result, Function<T, List<ProtectionReport>> reports, OperationContext context) {
    List<ProtectionReport> done =
        reports.apply(result).stream()
            .filter(each -> each.done() && new PolicyResolver(context).isRegistered(each.vm()))
            .toList();
    List<Failure> failures = new ArrayList<>();
    for (ProtectionReport report : done) {
      report.steps().stream()
          .flatMap(step ->
              Stream.ofNullable(step.problem())
                  .map(problem ->
                      new Failure(
                          EventSubject.vm(report.vm()),
                          CommandFailures.PROTECT,
                          "vm protect has failed: " + problem,
                          Objects.toString(step.cure(), ""))))
          .findFirst()
          .ifPresent(failures::add);
    }
    CommandFailures.record(
        context,
        CommandFailures.PROTECT,
        done.stream().map(ProtectionReport::vm).toList(),
        failures);
    return result;
  }

  /// See [OperationContext#replanProtection].
  public static void replan(String vm, OperationContext context) throws IOException {
    PolicyChange.replan(vm, context);
  }
}
