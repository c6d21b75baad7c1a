// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.host;

import static io.varve.api.recovery.HostRestorePart.DISKS;
import static io.varve.api.recovery.HostRestorePart.PROTECTION;

import io.varve.api.recovery.HostRestoreState;
import io.varve.api.recovery.HostRestoreStep;
import io.varve.api.recovery.HostRestoreVm;
import io.varve.api.recovery.RestoreHost;
import io.varve.engine.view.VmDirectory;
import io.varve.ops.OperationContext;
import io.varve.ops.protection.HostSettings;
import io.varve.ops.protection.SettingsRestore;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.TreeMap;
import java.util.UUID;

/// Gives the VMs of a host restore their protection, and adds the outcome to their results.
record ProtectionResumption(
    RestoreHost request, OperationContext context, HostRestorePlan plan, SettingsRestore settings) {
  /// The schedule of a pool must not cover a VM that is yet to get its own.
  void run(List<HostRestoreVm> vms) {
    Map<String, HostSettings> all = new TreeMap<>();
    for (VmPlan entry : plan.entries()) {
      Optional.ofNullable(entry.vm().settings()).ifPresent(old -> all.put(entry.name(), old));
    }
    for (boolean ofPool : List.of(false, true)) {
      for (int i = 0; i < vms.size(); i++) {
        VmPlan entry = plan.entries().get(i);
        HostSettings old = entry.vm().settings();
        if (ofPool == (old != null && old.poolSchedule() != null)) {
          protect(entry, vms.get(i), all);
          nameFormerRecord(entry, vms.get(i));
        }
      }
    }
  }

  private void protect(VmPlan entry, HostRestoreVm result, Map<String, HostSettings> all) {
    HostSettings old = entry.vm().settings();
    String command = "varve vm protect %s --keep 7d".formatted(entry.name());
    if (result.state() == HostRestoreState.FAILED || entry.own()) {
      return;
    }
    if (!entry.hasDomain()) {
      result
          .steps()
          .add(
              new HostRestoreStep(
                  PROTECTION,
                  "none: it has no libvirt domain, so only its disks are restored",
                  null,
                  null,
                  null));
    } else if (old != null) {
      if (!request.dryRun()) {
        context.event(
            new HostRestoreStep(PROTECTION, "protecting VM " + entry.name(), null, null, null));
      }
      Attempts.attempt(
          result.steps(),
          PROTECTION,
          "protect it",
          () ->
              request.dryRun()
                  ? settings.preview(old, entry.seen().inPlace() && !entry.isNew())
                  : settings.protect(entry.name(), old, all));
    } else if (!entry.subject().listed() || settings.isUnprotected(entry.name())) {
      String invalid = entry.vm().invalidSettings();
      result
          .steps()
          .add(
              new HostRestoreStep(
                  PROTECTION,
                  "protect it",
                  "settings-not-found",
                  (invalid == null
                          ? "the source has no settings for it"
                          : "its settings cannot be read: " + invalid)
                      + ", so it is neither protected nor started",
                  "Protect it yourself: " + command));
    }
  }

  /// A pool of mirrors still lists a VM that was restored into another pool. The restore does not
  /// remove it there, because the drive may go back to its host.
  private void nameFormerRecord(VmPlan entry, HostRestoreVm result) {
    UUID id = entry.vm().stored().id();
    if (id == null || request.dryRun() || result.state() == HostRestoreState.FAILED) {
      return;
    }
    VmDirectory directory = context.internals().vmDirectory();
    for (VmDirectory.Listing vm : directory.list()) {
      if (HostRestorePlan.isOnlyMirrors(vm, plan.source(), context)
          && directory.id(vm.name()).filter(id::equals).isPresent()) {
        String text =
            ("%s still lists the old VM as %s, which fails the status. Unless the drive goes back"
                    + " to its host, run: varve vm protect %2$s --off && varve vm remove %2$s")
                .formatted(plan.source().name(), vm.name());
        result.steps().add(new HostRestoreStep(DISKS, text, null, null, null));
      }
    }
  }
}
