// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.admin.doctor;

import static java.util.stream.Collectors.toSet;

import io.varve.engine.DamagedException;
import io.varve.engine.InvalidRequestException;
import io.varve.engine.ProblemCode;
import io.varve.engine.internal.admin.doctor.ActiveLayers.Question;
import io.varve.engine.internal.admin.doctor.BackingMismatches.Mismatch;
import io.varve.engine.internal.disk.integrity.ChecksumEvidence;
import io.varve.engine.internal.store.pool.Context;
import io.varve.engine.internal.store.pool.PoolDirectory;
import io.varve.engine.model.RescanSpec;
import io.varve.image.qcow2.format.VarveIdentity.Role;
import java.io.IOException;
import java.util.ArrayList;
import java.util.HashSet;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.UUID;
import org.jspecify.annotations.Nullable;

/// Checks that the files of each disk are of one age, and plans what a rescan does about those that
/// are not. Changes nothing.
///
/// A family is resolved completely, or not at all.
///
/// @param tree without the unused overlays
/// @param unused see [ActiveLayers#unusedOverlays]
/// @param rejected mismatches whose readers are set aside
/// @param accepted mismatches that stay
/// @param superseded active layers that become snapshots
/// @param refused the layers that nothing may use until the administrator has chosen
/// @param skipped the ids of the layers, disks and families that the rescan leaves as they are
/// @param refusal null if nothing is refused
record MixedFiles(
    ScannedTree tree,
    List<FoundLayer> unused,
    List<Mismatch> rejected,
    List<Mismatch> accepted,
    List<FoundLayer> superseded,
    Set<UUID> refused,
    Set<UUID> skipped,
    @Nullable DamagedException refusal) {

  static MixedFiles of(
      Context context, PoolDirectory poolDir, Map<UUID, FoundLayer> layers, RescanSpec spec)
      throws IOException {
    ScannedTree all = new ScannedTree(context, poolDir, layers);
    requireValid(poolDir, all, spec);
    List<FoundLayer> unused = ActiveLayers.unusedOverlays(all, spec.active());
    Map<UUID, FoundLayer> used = new LinkedHashMap<>(layers);
    unused.forEach(layer -> used.remove(layer.id()));
    ScannedTree tree = unused.isEmpty() ? all : new ScannedTree(context, poolDir, used);

    List<Mismatch> mismatches = BackingMismatches.in(tree, new ChecksumEvidence(context, poolDir));
    List<Mismatch> accepted = new ArrayList<>();
    List<Mismatch> rejected = new ArrayList<>();
    mismatches.forEach(
        each -> (spec.accept().contains(each.backing().id()) ? accepted : rejected).add(each));
    Set<UUID> excluded = readers(rejected);
    accepted.removeIf(each -> excluded.containsAll(each.readers()));
    excluded.addAll(backings(accepted));
    ActiveLayers.Outcome active = ActiveLayers.decide(tree, excluded, spec.active());

    Set<UUID> open = candidates(active.questions());
    if (!spec.setAside()) {
      open.addAll(readers(rejected));
    }
    Set<UUID> skipped = all.connectedTo(open);
    List<Mismatch> unresolved =
        mismatches.stream().filter(each -> skipped.contains(each.backing().id())).toList();
    MixedFileChoices choices = new MixedFileChoices(poolDir, tree, unresolved, skipped);
    return new MixedFiles(
        tree,
        unused.stream().filter(each -> !skipped.contains(each.id())).toList(),
        rejected.stream().filter(each -> !skipped.contains(each.backing().id())).toList(),
        accepted.stream().filter(each -> !skipped.contains(each.backing().id())).toList(),
        active.superseded().stream().filter(each -> !skipped.contains(each.id())).toList(),
        skipped.isEmpty() ? Set.of() : refused(choices, unresolved, unused, skipped),
        skipped,
        skipped.isEmpty() ? null : choices.refusal());
  }

  private static Set<UUID> refused(
      MixedFileChoices choices,
      List<Mismatch> mismatches,
      List<FoundLayer> unused,
      Set<UUID> within)
      throws IOException {
    Set<UUID> refused = readers(mismatches);
    refused.addAll(candidates(choices.questions(readers(mismatches))));
    mismatches.stream()
        .map(Mismatch::backing)
        .filter(FoundLayer::isUnfrozen)
        .forEach(each -> refused.add(each.id()));
    unused.stream().map(FoundLayer::id).filter(within::contains).forEach(refused::add);
    return refused;
  }

  static Set<UUID> readers(List<Mismatch> mismatches) {
    Set<UUID> readers = new HashSet<>();
    mismatches.forEach(each -> readers.addAll(each.readers()));
    return readers;
  }

  static Set<UUID> backings(List<Mismatch> mismatches) {
    return mismatches.stream().map(each -> each.backing().id()).collect(toSet());
  }

  private static Set<UUID> candidates(List<Question> questions) {
    Set<UUID> candidates = new HashSet<>();
    questions.forEach(each -> each.candidates().forEach(layer -> candidates.add(layer.id())));
    return candidates;
  }

  private static void requireValid(PoolDirectory poolDir, ScannedTree tree, RescanSpec spec) {
    for (UUID id : spec.accept()) {
      if (tree.file(id) == null) {
        throw invalid(poolDir, "pool '%s' has no layer %s".formatted(poolDir.row().name(), id));
      }
    }
    Set<UUID> disks = new HashSet<>();
    for (UUID id : spec.active()) {
      FoundLayer layer = tree.file(id);
      if (layer == null || layer.role() != Role.ACTIVE) {
        throw invalid(
            poolDir, "pool '%s' has no active layer %s".formatted(poolDir.row().name(), id));
      }
      if (!disks.add(layer.disk())) {
        throw invalid(
            poolDir, "disk '%s' can continue on only one layer".formatted(tree.diskName(layer)));
      }
    }
  }

  private static InvalidRequestException invalid(PoolDirectory poolDir, String reason) {
    return new InvalidRequestException(
        ProblemCode.INVALID_REQUEST,
        reason,
        "List the choices: varve pool rescan " + poolDir.row().name() + ".");
  }
}
