// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.health;

import io.varve.api.relocate.RelocateOperations;
import io.varve.api.system.FindingCode;
import io.varve.api.system.Fix;
import io.varve.api.vm.VmOperations;
import io.varve.engine.ProblemCode;
import io.varve.engine.model.FailureCause.Step;
import io.varve.engine.model.ScheduleSubject;
import io.varve.engine.view.Inspection.VmFault;
import io.varve.ops.Addresses;
import java.util.Collections;
import java.util.List;
import java.util.Set;

/// What other programs have done to the disks of VMs.
record DriftChecks(Inventory inventory, Findings found) {
  void add(VmFault fault, boolean running) {
    FixCommand takeIn =
        FixCommand.of(RelocateOperations.TAKE_IN, "vm take-in").operand("vm", fault.vm());
    switch (fault.kind()) {
      case FOREIGN_SNAPSHOT -> {
        if (fault.target().isEmpty()) {
          add(FindingCode.FOREIGN_SNAPSHOT, fault, takeIn.to("Take in libvirt's snapshots"));
        } else {
          add(
                  FindingCode.FOREIGN_SNAPSHOT,
                  fault,
                  FixCommand.manual(
                      "Varve cannot take in %s. Delete libvirt's snapshots once they are no longer needed."
                          .formatted(fault.target())))
              .or(takeIn.flag("allowLoss").discarding(fault.target(), "Take in the rest"));
        }
      }
      case FOREIGN_OVERLAY ->
          add(
                  FindingCode.FOREIGN_OVERLAY,
                  fault,
                  takeIn.to(
                      "If a backup script made it, wait for that. Otherwise merge it into the"
                          + " disk"))
              .coveringCodes(ProblemCode.CONFLICT)
              .advice();
      case DISPLACED ->
          displaced(
              fault,
              running,
              takeIn.to("Continue with that image's data; the disk's state is kept as a snapshot"));
      case CHAIN_CHANGED -> {
        Finding finding =
            add(
                FindingCode.CHAIN_CHANGED,
                fault,
                fault.cure().isEmpty()
                    ? takeIn.to("Continue with the VM's current data")
                    : FixCommand.manual(fault.cure()));
        // A converted or committed layer also looks like damage, and a restore would lose the
        // current data.
        List<Finding> damage =
            found.all().stream()
                .filter(each ->
                    (each.code == FindingCode.DISK_DAMAGED
                            || each.code == FindingCode.CHECKSUM_MISMATCH)
                        && inventory.disksOf(fault.vm()).stream()
                            .anyMatch(disk ->
                                each.affects.contains(ScheduleSubject.disk(disk).argument())))
                .toList();
        finding.replacing(damage);
        if (!fault.target().isEmpty()) {
          // The guest writes to a frozen layer, which a scrub cannot verify.
          finding.covering((on, cause) ->
              Set.of(Step.SCRUB, Step.DAMAGE).contains(cause.step())
                  && inventory.disksOf(fault.vm()).stream()
                      .anyMatch(disk -> ScheduleSubject.pool(Addresses.pool(disk)).equals(on)));
        }
        damage.stream()
            .filter(each -> each.code == FindingCode.DISK_DAMAGED && !running)
            .forEach(each -> each.fixes.forEach(finding::or));
      }
      case STORAGE_POOL ->
          found
              .add(
                  FindingCode.LIBVIRT_STORAGE_POOL,
                  ScheduleSubject.pool(fault.target()),
                  fault.problem(),
                  FixCommand.shell(fault.cure())
                      .to("Unless a domain names its volumes, remove it; the files stay"))
              .advice();
      default -> throw new IllegalArgumentException(fault.toString());
    }
  }

  private Finding add(FindingCode code, VmFault fault, Fix fix) {
    return found.add(code, ScheduleSubject.vm(fault.vm()), fault.problem(), fix).asCause();
  }

  /// A former image is usually stale, and any other one is usually a block copy.
  private void displaced(VmFault fault, boolean running, Fix takeIn) {
    Fix back =
        FixCommand.of(VmOperations.DEFINE, "vm define")
            .operand("vm", fault.vm())
            .to(
                (running ? "Shut the VM down, and return" : "Return")
                    + " to the disk; what the guest wrote to that image stays only there");
    boolean stale = !running && fault.target().equals(VmFault.FORMER);
    add(FindingCode.DISK_DISPLACED, fault, stale ? back : takeIn).or(stale ? takeIn : back);
  }

  /// An overlay is tolerated until it holds up the VM's protection.
  void overdueOverlays() {
    Set<FindingCode> late =
        Set.of(
            FindingCode.SNAPSHOT_OVERDUE,
            FindingCode.REPLICA_BEHIND,
            FindingCode.REPLICATION_FAILED);
    for (Finding overlay : found.all()) {
      if (overlay.code == FindingCode.FOREIGN_OVERLAY) {
        overlay.urgentIf(
            found.all().stream()
                .anyMatch(each ->
                    each.urgent
                        && late.contains(each.code)
                        && !Collections.disjoint(each.affects, overlay.affects)
                        && (each.code != FindingCode.REPLICATION_FAILED
                            || each.origin.is(ProblemCode.CONFLICT))));
      }
    }
  }
}
