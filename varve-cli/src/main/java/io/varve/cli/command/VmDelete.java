// SPDX-License-Identifier: Apache-2.0
package io.varve.cli.command;

import io.varve.engine.DiskAddress;
import io.varve.engine.model.Count;
import io.varve.engine.model.DeleteOutcome;
import io.varve.engine.model.DeletePreview;
import io.varve.engine.model.ExcludedDisk;
import io.varve.engine.model.PoolKind;
import io.varve.engine.model.VmDeleteSpec;
import io.varve.engine.model.VmSnapshotView;
import io.varve.engine.model.VmView;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import org.jspecify.annotations.Nullable;
import picocli.CommandLine.Command;
import picocli.CommandLine.Mixin;
import picocli.CommandLine.Option;
import picocli.CommandLine.Parameters;

/// `varve vm delete`: a VM with its disks, or one of its states.
@Command(
    name = "delete",
    description = {
      "Deletes a snapshot of a VM, or a VM that is off.",
      "VM@NAME deletes that snapshot from all disks; the VM may be running. VM deletes its disks in"
          + " pools with all their snapshots and saved memory, and unregisters it. Disks outside"
          + " pools and fast clones stay. To only unregister a VM, use 'varve vm remove'.",
      "",
      "During a grace period (--grace, or the pool's setting), 'varve disk undelete' and 'varve"
          + " snapshot undelete' restore disks and snapshots. --undefine also deletes the libvirt"
          + " definition, the UEFI variables and the TPM state, which cannot be restored. For a"
          + " plain QEMU clone, the UEFI variables that 'vm clone' copied are always deleted.",
    },
    footerHeading = "%nExamples:%n",
    footer = {
      "  varve vm delete shop@before-upgrade",
      "  varve vm delete shop --dry-run",
      "  varve vm delete shop --undefine --grace 7d",
    })
final class VmDelete extends Action {
  @Parameters(paramLabel = "VM[@NAME]")
  String what = "";

  @Option(names = "--undefine", description = "also delete the libvirt definition")
  boolean undefine;

  @Mixin LegacyDeleteChoice choice = new LegacyDeleteChoice();

  /// The snapshot, or null for the whole VM.
  private @Nullable String state;

  @Override
  void run(Session session) throws Exception {
    String vm = what;
    if (what.contains("@")) {
      VmSnapshots.Point point = VmSnapshots.Point.of(what, null);
      vm = point.vm();
      state = point.snapshot();
    }
    String snapshot = state;
    Map<DiskAddress, DeletePreview> previews =
        snapshot == null
            ? session.varve().vms().previewDelete(vm)
            : session.varve().vms().previewDelete(vm, snapshot);
    if (choice.dryRun) {
      preview(session, vm, previews);
    } else if (session.confirmed(question(session, vm, previews))) {
      delete(session, vm);
    }
  }

  private void preview(Session session, String vm, Map<DiskAddress, DeletePreview> previews) {
    List<String> lines = new ArrayList<>();
    List<Shapes.Shape> shapes = new ArrayList<>();
    previews.forEach((disk, preview) -> {
      lines.addAll(
          state == null
              ? LegacyPreviewText.ofDisk(session, disk.toString(), preview)
              : LegacyPreviewText.lines(session, preview));
      shapes.add(LegacyPreviewText.shape(preview).with("disk", disk.toString()));
    });
    lines.addAll(memory(session, vm));
    List<ExcludedDisk> kept = kept(session.varve().vms().show(vm));
    lines.addAll(VmText.excluded("would not be deleted", kept));
    lines.add("nothing was changed");
    session.answer(
        shape(vm).with("previews", shapes).with("excluded", Shapes.excluded(kept)), lines);
  }

  private Shapes.Shape shape(String vm) {
    return Shapes.shape().with("vm", vm).with("snapshot", state);
  }

  private List<String> memory(Session session, String vm) {
    long bytes =
        session.varve().vms().show(vm).snapshots().stream()
            .filter(each -> state == null || each.name().equals(state))
            .mapToLong(VmSnapshotView::memoryBytes)
            .sum();
    return bytes == 0 ? List.of() : List.of("  %s of memory".formatted(session.size(bytes)));
  }

  private String question(Session session, String vm, Map<DiskAddress, DeletePreview> previews) {
    String notes = LegacyPreviewText.notes(List.copyOf(previews.values()));
    if (state != null) {
      return "Deletes snapshot %s@%s of %s.%s"
          .formatted(vm, state, Count.of(previews.size(), "disk"), notes);
    }
    long snapshots = previews.values().stream().mapToLong(each -> each.snapshots().size()).sum();
    List<String> disks = previews.keySet().stream().map(DiskAddress::toString).toList();
    return "Deletes VM %s%s%s.%s%s"
        .formatted(
            vm,
            disks.isEmpty()
                ? ""
                : " with %s (%s) and %s"
                    .formatted(
                        Count.of(disks.size(), "disk"),
                        String.join(", ", disks),
                        Count.of(snapshots, "snapshot")),
            undefine ? ", and its definition in libvirt" : "",
            forGood(session, previews)
                ? " This cannot be undone; --grace 24h keeps its disks for a day."
                : "",
            notes);
  }

  /// True if a disk could be given time to come back, and is not.
  private boolean forGood(Session session, Map<DiskAddress, DeletePreview> previews) {
    return previews.keySet().stream()
        .map(disk -> session.varve().pools().show(String.valueOf(disk.pool())))
        .filter(pool -> pool.kind() == PoolKind.VIRTUAL)
        .anyMatch(pool -> (choice.grace == null ? pool.undeleteFor() : choice.grace).isZero());
  }

  private void delete(Session session, String vm) {
    String snapshot = state;
    VmView before = session.varve().vms().show(vm);
    Map<DiskAddress, DeleteOutcome> deleted =
        snapshot == null
            ? session.varve().vms().delete(vm, new VmDeleteSpec(choice.grace, undefine))
            : session.varve().vms().delete(vm, snapshot, choice.grace);
    LegacyDeleteChoice.Told told =
        choice.finish(
            session,
            deleted.entrySet().stream()
                .map(each -> {
                  String name = each.getKey() + (snapshot == null ? "" : "@" + snapshot);
                  return new LegacyDeleteChoice.Deleted(name, name, each.getValue());
                })
                .toList());
    List<String> lines = told.lines();
    if (snapshot == null) {
      lines.add("vm %s: deleted".formatted(vm));
      lines.addAll(left(before));
    } else if (!session.json()
        && deleted.values().stream().anyMatch(each -> !each.jobs().isEmpty())) {
      lines.addAll(HeldSpace.lines(session, deleted.keySet()));
    }
    List<ExcludedDisk> kept = kept(before);
    lines.addAll(VmText.excluded("not deleted", kept));
    session.answer(
        shape(vm).with("deletions", told.shapes()).with("excluded", Shapes.excluded(kept)), lines);
  }

  /// The parts of the VM, or of its snapshot, that the delete leaves.
  private List<ExcludedDisk> kept(VmView vm) {
    if (state == null) {
      return vm.excluded();
    }
    return vm.snapshots().stream()
        .filter(each -> each.name().equals(state))
        .flatMap(each -> each.detached().stream())
        .map(disk ->
            new ExcludedDisk("", disk + "@" + state + ", whose disk the VM no longer has", true))
        .toList();
  }

  /// What the user may want to delete by other means.
  private List<String> left(VmView vm) {
    List<String> lines = new ArrayList<>();

    if (!undefine && VmAddress.isLibvirt(vm.address()) && vm.program() != null) {
      lines.add("  its definition stays in libvirt. To delete that too:");
      String order = "undefine --snapshots-metadata --managed-save --nvram";
      lines.add("    " + VmAddress.virsh(vm.address(), order));
    }
    return lines;
  }
}
