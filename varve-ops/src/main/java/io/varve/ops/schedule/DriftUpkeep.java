// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.schedule;

import io.varve.api.relocate.RelocateOperations;
import io.varve.api.vm.VmOperations;
import io.varve.engine.model.EventSubject;
import io.varve.engine.model.UpkeepEvent;
import io.varve.engine.view.VmDirectory;
import io.varve.engine.view.VmIntakes;
import io.varve.ops.Addresses;
import io.varve.ops.OperationContext;
import java.io.IOException;
import java.util.List;
import org.jspecify.annotations.Nullable;

/// The step of upkeep that corrects outdated definitions, and takes in libvirt's snapshots of the
/// VMs that have enabled that.
///
/// @param pool null for all
record DriftUpkeep(OperationContext context, @Nullable String pool, UpkeepLog log) {
  void run() throws IOException {
    for (VmDirectory.Listing vm : context.internals().vmDirectory().list()) {
      List<String> pools =
          vm.disks().stream()
              .filter(disk -> disk.contains("/"))
              .map(Addresses::pool)
              .distinct()
              .toList();
      if (pool == null || pools.contains(pool)) {
        log.attempt(EventSubject.vm(vm.name()), () -> run(vm.name(), pools));
      }
    }
  }

  private void run(String vm, List<String> pools) {
    VmIntakes intakes = context.internals().intakes();
    if (intakes.isAutomatic(vm)) {
      VmIntakes.Result result = intakes.takeIn(vm, VmIntakes.Mode.AUTOMATIC);
      for (VmIntakes.Snapshot each : result.snapshots()) {
        note(vm, "took in libvirt's snapshot '%s' as @%s".formatted(each.source(), each.name()));
        context.auditScheduled(
            "upkeep", RelocateOperations.TAKE_IN.id(), vm + "@" + each.name(), pools, null);
      }
      result.notes().forEach(text -> note(vm, text));
    }
    for (String text : intakes.correctDefinition(vm)) {
      note(vm, text);
      context.auditScheduled("upkeep", VmOperations.DEFINE.id(), vm, pools, null);
    }
  }

  private void note(String vm, String text) {
    log.report(
        new UpkeepEvent(
            UpkeepEvent.Kind.NOTE, EventSubject.vm(vm), List.of(), text, "", 0, List.of()));
  }
}
