// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.vm.core;

import io.varve.engine.InvalidRequestException;
import io.varve.engine.ProblemCode;
import io.varve.engine.RefusedException;
import io.varve.engine.catalog.SnapshotRow;
import io.varve.engine.internal.access.machine.Machine;
import io.varve.engine.internal.access.machine.MachineDisk;
import io.varve.engine.internal.store.lifecycle.CloneRow;
import io.varve.engine.internal.store.pool.Context;
import io.varve.engine.internal.store.tree.Beneath;
import io.varve.engine.internal.store.tree.Layers;
import io.varve.engine.internal.store.tree.ResolvedDisk;
import io.varve.engine.model.SnapshotKind;
import io.varve.engine.model.VmResetSpec;
import io.varve.engine.view.SnapshotCoverage;
import io.varve.image.words.ShellWord;
import java.io.IOException;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.SequencedMap;
import java.util.Set;
import java.util.UUID;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;

/// Makes the [ResetPlan] of a clone, or refuses it. Changes nothing.
final class ResetPlanner {
  private final VmClones clones;
  private final Context context;
  private final Machine machine;
  private final VmResetSpec spec;
  private final Map<UUID, CloneRow> rows = new HashMap<>();

  ResetPlanner(VmClones clones, Machine machine, VmResetSpec spec) throws IOException {
    this.clones = clones;
    this.context = clones.context();
    this.machine = machine;
    this.spec = spec;
    new CloneOrigins(context, clones.connector().catalog())
        .rows(machine.name())
        .values()
        .forEach(row -> rows.put(row.disk(), row));
  }

  ResetPlan plan() throws IOException {
    String to = spec.to();
    List<VmSnapshot.Member> members = to == null ? List.of() : members(to);
    SnapshotCoverage.requireDevices(
        spec.exclude().equals(Set.of(VmResetSpec.NONE)) ? Set.of() : spec.exclude(),
        Stream.concat(
                SnapshotScope.devices(machine).stream(),
                members.stream().map(VmSnapshot.Member::device))
            .distinct()
            .toList());
    SequencedMap<ResolvedDisk, ResetPlan.Target> targets = new LinkedHashMap<>();
    List<VmSnapshot.Member> unmatched = new ArrayList<>(members);
    boolean moves = false;
    for (MachineDisk each : machine.disks()) {
      ResolvedDisk disk = each.found();
      CloneRow row = rows.get(each.id());
      if (row == null ? !rows.isEmpty() || to == null : row.versions().isEmpty()) {
        continue;
      }
      VmSnapshot.Member member = to == null ? null : counterpart(disk, unmatched);
      unmatched.remove(member);
      if ((spec.exclude().isEmpty()
              ? row != null && row.excluded()
              : spec.exclude().contains(each.device()))
          || machine.isLeftOut(each.device())
          || (to != null && member == null)) {
        continue;
      }
      ResetPlan.Target present = row == null ? null : present(disk, row);
      SnapshotRow wanted =
          member == null
              ? null
              : context
                  .read(tx -> tx.snapshot(member.disk().disk().id(), member.name()))
                  .orElseThrow();
      if (wanted != null && (present == null || !present.version().equals(wanted.layer()))) {
        targets.put(disk, new ResetPlan.Target(wanted, wanted.layer()));
        moves = true;
      } else if (present != null) {
        targets.put(disk, present);
      } else {
        throw refusal(
            "VM '%s' is no longer based on the snapshot that it was cloned from, which was deleted, or has been copied into it"
                .formatted(machine.name()),
            "A clone that you have flattened can only be reverted to its own snapshots. "
                + chooseVersion());
      }
    }
    if (targets.isEmpty()) {
      throw nothingToReset();
    }
    for (VmSnapshot.Member member : unmatched) {
      requireDispensable(member);
    }
    List<ResolvedDisk> others =
        machine.found().stream().filter(disk -> !targets.containsKey(disk)).toList();
    return new ResetPlan(targets, others, moves, moves ? preparation(others) : null);
  }

  private List<VmSnapshot.Member> members(String version) throws IOException {
    String[] parts = version.split("@", 2);
    if (parts.length < 2 || parts[0].equals(machine.name())) {
      throw new InvalidRequestException(
          ProblemCode.INVALID_ADDRESS,
          "'%s' is not a snapshot of a template".formatted(version),
          "Write TEMPLATE@SNAPSHOT. For a clone's own snapshot, use varve vm revert.");
    }
    VmSnapshots.Coverage coverage =
        clones.states().coverage(parts[0], clones.disks().look(parts[0]).found(), parts[1]);
    if (!coverage.missing().isEmpty()
        || coverage.members().stream().anyMatch(member -> member.kind() != SnapshotKind.STORAGE)) {
      throw refusal(
          version + " lacks a disk, or is a compute snapshot",
          "Take a new storage snapshot of the template.");
    }
    return coverage.members();
  }

  /// The template's disk that this one was cloned from, or else its only relative.
  private VmSnapshot.@Nullable Member counterpart(
      ResolvedDisk disk, List<VmSnapshot.Member> members) {
    List<VmSnapshot.Member> related =
        members.stream()
            .filter(member -> member.disk().disk().family().equals(disk.disk().family()))
            .toList();
    return context
        .read(tx -> Layers.chain(tx, Layers.require(tx, disk.disk().activeLayer())))
        .stream()
        .flatMap(layer ->
            related.stream().filter(member -> member.disk().disk().id().equals(layer.disk())))
        .findFirst()
        .orElse(related.size() == 1 ? related.getFirst() : null);
  }

  private ResetPlan.@Nullable Target present(ResolvedDisk disk, CloneRow row) {
    return context
        .read(tx ->
            CloneOrigins.version(tx, row, disk.disk())
                .flatMap(version ->
                    tx.snapshotOfLayer(Objects.requireNonNull(version.start()))
                        .map(start -> new ResetPlan.Target(start, version.snapshot()))))
        .orElse(null);
  }

  /// A guest may not boot without a disk of its version. It shares the read-only ones.
  private void requireDispensable(VmSnapshot.Member member) throws IOException {
    String device = member.device();
    if (!spec.exclude().contains(device)
        && !clones.seeds().isSeed(member.disk())
        && machine.devices().stream()
            .noneMatch(each -> each.device().equals(device) && !each.writable())) {
      throw refusal(
          "VM '%s' has no fast clone of %s, which is part of %s"
              .formatted(machine.name(), member.disk().address(), spec.to()),
          "Clone that version anew, or do without the disk: --exclude " + ShellWord.of(device));
    }
  }

  private @Nullable String preparation(List<ResolvedDisk> others) throws IOException {
    for (ResolvedDisk disk : rows.isEmpty() ? others : List.<ResolvedDisk>of()) {
      if (clones.seeds().isSeed(disk)) {
        throw refusal(
            "VM '%s' has a seed, and no record of how it got its identity"
                .formatted(machine.name()),
            "Clone that version anew.");
      }
    }
    return rows.values().stream()
        .filter(CloneRow::isPrepared)
        .flatMap(row -> Stream.ofNullable(row.identity()))
        .findAny()
        .orElse(null);
  }

  private RefusedException nothingToReset() {
    String vm = machine.name();
    boolean linked =
        machine.found().stream()
            .anyMatch(disk -> !context.read(tx -> Beneath.of(tx, disk.disk())).isEmpty());
    if (!linked && rows.values().stream().allMatch(row -> row.versions().isEmpty())) {
      return refusal(
          "VM '%s' is not a fast clone".formatted(vm),
          "Revert it to one of its snapshots instead; see: varve vm show " + vm);
    }
    if (spec.to() == null && rows.isEmpty()) {
      return refusal(
          "VM '%s' has no record of the snapshot that it was cloned from".formatted(vm),
          chooseVersion());
    }
    return refusal(
        "VM '%s' has no disk that is a fast clone of %s, and is not excluded"
            .formatted(vm, Objects.requireNonNullElse(spec.to(), "its template")),
        "See its origin and its disks: varve vm show " + vm);
  }

  private String chooseVersion() {
    return "Name a version of its template: varve vm reset %s --to TEMPLATE@SNAPSHOT"
        .formatted(machine.name());
  }

  private static RefusedException refusal(String reason, String cure) {
    return new RefusedException(ProblemCode.VM_REFUSED, reason, cure);
  }
}
