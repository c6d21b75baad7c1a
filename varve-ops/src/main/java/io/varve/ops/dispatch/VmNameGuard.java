// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.dispatch;

import io.varve.api.ApiException;
import io.varve.api.Operation;
import io.varve.api.vm.RenameVm;
import io.varve.engine.CancelledException;
import io.varve.engine.VarveException;
import io.varve.engine.catalog.CatalogException;
import io.varve.engine.text.Names;
import io.varve.engine.view.NameWithId;
import io.varve.engine.view.VmDirectory;
import io.varve.engine.view.VmDirectory.Ambiguity;
import io.varve.engine.view.VmDirectory.DueRename;
import io.varve.engine.view.VmDirectory.NameCheck;
import io.varve.ops.OperationContext;
import io.varve.ops.Problems;
import io.varve.ops.hook.HookCoverage;
import io.varve.ops.json.RecordFields;
import io.varve.ops.json.RequestNames;
import io.varve.ops.machine.LibvirtDomains;
import java.io.IOException;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.UUID;

/// Updates the names of VMs from libvirt before a request uses or lists them, and refuses a name
/// that still means one VM to Varve and another domain to libvirt.
record VmNameGuard(Operation<?, ?> operation, Record request, OperationContext context) {
  /// The requests that concern all VMs, or that may give a name to a new one.
  private static final Set<String> OF_ALL_VMS =
      Set.of("listVms", "addVm", "showOverview", "keepUp", "adoptVm", "protectHost", "backUpHost");

  /// The steps of an operation that another host or process has begun, and checked.
  private static final Set<String> STEPS =
      Set.of(
          "orderOpenDisks",
          "prepareMigration",
          "finishMigration",
          "abortMigration",
          "snapshotAtOwner",
          "runSnapshotHooks");

  /// They end or continue the protection of a VM whose domain is gone.
  private static final Set<String> FOR_MISSING_DOMAIN =
      Set.of(
          "defineVm",
          "protectVm",
          "unprotectVm",
          "removeSchedule",
          "forgetCopy",
          "unscheduleVerification");

  void run() throws IOException {
    List<NameWithId> vms = STEPS.contains(operation.id()) ? List.of() : namedVms();
    if (vms.isEmpty()) {
      if (OF_ALL_VMS.contains(operation.id())) {
        updateAll();
      }
      return;
    }
    for (Ambiguity each : update(vms.stream().map(NameWithId::name).distinct().toList())) {
      if (vms.stream().anyMatch(vm -> vm.id() == null && vm.name().equals(each.name()))
          && !resolves(each)) {
        ApiException refusal = LibvirtDomains.ambiguous(each);
        if (!operation.method().equals("GET")) {
          throw refusal;
        }
        context.warn(refusal.problem().detail());
      }
    }
  }

  /// The request selects no VM by its name, so it can run with the former names. Upkeep must run,
  /// because it reports to the hooks what is wrong with the home.
  private void updateAll() {
    try {
      update(List.of());
    } catch (CancelledException e) {
      throw e;
    } catch (IOException | VarveException | CatalogException e) {
      context.warn("the names of the VMs cannot be checked: " + Problems.of(e).detail());
    }
  }

  private List<NameWithId> namedVms() {
    List<NameWithId> vms = new ArrayList<>();
    // With a repository, `vm` is a name in it.
    if (RecordFields.value(request, "repository") == null) {
      vms.addAll(RequestNames.values(request, "vm"));
      vms.addAll(RequestNames.values(request, "vms"));
    }
    if (RecordFields.value(request, "what") instanceof String subject) {
      if (subject.startsWith("vm:")) {
        vms.add(NameWithId.parse(withoutSnapshot(subject.substring("vm:".length()))));
      } else {
        addIfVm(subject, vms);
      }
    }
    // Without a pool, `NAME@SNAPSHOT` is a VM's snapshot if there is such a VM.
    if (RecordFields.value(request, "pool") == null) {
      if (RecordFields.value(request, "snapshot") != null
          && RecordFields.value(request, "disk") instanceof String disk) {
        addIfVm(disk, vms);
      }
      for (String field : List.of("snapshots", "match")) {
        if (RecordFields.value(request, field) instanceof List<?> snapshots) {
          snapshots.forEach(each -> addIfVm(String.valueOf(each), vms));
        }
      }
    }
    return vms;
  }

  private void addIfVm(String text, List<NameWithId> vms) {
    String name = withoutSnapshot(text);
    if (Names.isValid(name) && context.internals().vmDirectory().guest(name).isPresent()) {
      vms.add(NameWithId.parse(name));
    }
  }

  private static String withoutSnapshot(String text) {
    return text.replaceFirst("(?s)@.*", "");
  }

  /// Performs the renames that are due, and returns the names that remain ambiguous.
  private List<Ambiguity> update(List<String> near) throws IOException {
    VmDirectory directory = context.internals().vmDirectory();
    Set<UUID> failed = new HashSet<>();
    Map<UUID, String> formerNames = new HashMap<>();
    while (true) {
      NameCheck check = directory.checkNames(near, failed);
      DueRename due = check.next();
      if (due == null) {
        return check.ambiguous();
      }
      String former = formerNames.computeIfAbsent(due.vm(), _ -> due.name());
      try {
        new HookCoverage(context).renameVm(due);
        report(due, former);
      } catch (IOException | VarveException e) {
        // The request may concern another VM, or be the one that removes the cause.
        failed.add(due.vm());
        context.warn(
            "VM '%s' cannot be renamed to '%s' yet: %s"
                .formatted(due.name(), due.newName(), Problems.of(e).detail()));
      }
    }
  }

  private void report(DueRename due, String former) {
    switch (due.cause()) {
      case DOMAIN_RENAMED ->
          context.warn(
              "VM '%s' is now '%s', because its domain was renamed"
                  .formatted(former, due.newName()));
      case DOMAIN_REPLACED ->
          context.warn(
              ("VM '%s' is now '%s', because its domain is gone and another one has the name. It"
                      + " keeps its disks and snapshots")
                  .formatted(former, due.newName()));
      case SWAP -> {}
    }
  }

  /// True for a request that is a way out of the ambiguity, and changes no domain.
  private boolean resolves(Ambiguity ambiguity) {
    boolean gone = ambiguity.domain() == null;
    if (request instanceof RenameVm rename) {
      return gone || rename.name().equals(ambiguity.suggestion());
    }
    return operation.id().equals("removeVm")
        || (gone && FOR_MISSING_DOMAIN.contains(operation.id()));
  }
}
