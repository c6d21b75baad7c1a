// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.vm;

import io.varve.api.ApiException;
import io.varve.api.Problem;
import io.varve.api.vm.ResolveVmList;
import io.varve.api.vm.VmNames;
import io.varve.engine.NotFoundException;
import io.varve.engine.ProblemCode;
import io.varve.engine.RefusedException;
import io.varve.engine.view.VmDirectory;
import io.varve.engine.view.VmGroups;
import io.varve.ops.OperationContext;
import io.varve.ops.Problems;
import io.varve.ops.machine.LibvirtDomains;
import java.util.Collections;
import java.util.List;
import java.util.Optional;

/// Lists of VMs in requests.
public final class VmLists {
  private VmLists() {}

  /// @throws ApiException unless the list has a bounded number of different names
  public static void check(List<String> vms) {
    if (vms.isEmpty() || vms.size() > VmGroups.MAX_MEMBERS) {
      throw ApiException.usage(
          "a list needs 1 to %d VMs, not %d".formatted(VmGroups.MAX_MEMBERS, vms.size()),
          "write a list such as app,db");
    }
    for (String vm : vms) {
      if (vm.isEmpty()) {
        throw ApiException.usage("the list has an empty name", "write a list such as app,db");
      }
      if (Collections.frequency(vms, vm) > 1) {
        throw ApiException.usage("the list names '%s' twice".formatted(vm), "name each VM once");
      }
    }
  }

  static VmNames resolve(ResolveVmList request, OperationContext context) {
    String text = request.list();
    if (!text.contains(",")) {
      boolean isVm = context.internals().vmDirectory().find(text).isPresent();
      return new VmNames(List.of(isVm ? text : registeredAs(text, context).orElse(text)));
    }
    Optional<String> registered = registeredAs(text, context);
    if (registered.isPresent() || !new LibvirtDomains(context).unregistered(text).isEmpty()) {
      String reason = "'%s' is the name of a libvirt domain".formatted(text);
      if (registered.isEmpty() && !request.domains()) {
        throw new NotFoundException(
            ProblemCode.VM_NOT_FOUND,
            reason + ", which is not registered",
            "For a list, change the order of its names. For the domain: see varve vm adopt --help");
      }
      context.warn(reason + ", so it is not read as a list");
      return new VmNames(List.of(registered.orElse(text)));
    }
    List<String> vms = List.of(text.split(",", -1));
    check(vms);
    return new VmNames(vms);
  }

  /// The name in Varve of the domain with this name.
  static Optional<String> registeredAs(String domain, OperationContext context) {
    VmDirectory directory = context.internals().vmDirectory();
    List<String> vms =
        directory.list().stream()
            .map(VmDirectory.Listing::name)
            .filter(vm ->
                directory
                    .guest(vm)
                    .filter(guest -> LibvirtDomains.isAt(guest.address(), domain))
                    .isPresent())
            .toList();
    if (vms.size() > 1) {
      throw new RefusedException(
          ProblemCode.CONFLICT,
          "several VMs have a domain '%s'".formatted(domain),
          "Name one of: " + String.join(", ", vms) + ".");
    }
    return vms.stream().findFirst();
  }

  /// Warns if the snapshots of one name were taken separately.
  static void warnUnlessTogether(List<String> vms, String snapshot, OperationContext context) {
    if (vms.size() > 1 && !context.internals().groups().isGroupSnapshot(vms, snapshot)) {
      context.warn(
          "@%s is not recorded as one snapshot of %s, so their states may not match"
              .formatted(snapshot, String.join(",", vms)));
    }
  }

  /// The failure of an operation that handles its VMs in turn, with what it has done.
  ///
  /// @param done such as `were reverted`
  public static ApiException stoppedAt(
      String vm, Exception failure, List<String> finished, String done) {
    Problem problem = Problems.of(failure);
    return new ApiException(
        problem.withDetail(
            "VM '%s': %s. %s"
                .formatted(
                    vm,
                    problem.detail(),
                    finished.isEmpty()
                        ? "No other VM was changed"
                        : "Only these %s: %s".formatted(done, String.join(", ", finished)))),
        failure);
  }
}
