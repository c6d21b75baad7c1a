// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.admin.doctor;

import io.varve.engine.catalog.DiskRow;
import io.varve.engine.catalog.LayerRow;
import io.varve.image.qcow2.format.VarveIdentity.Role;
import io.varve.image.storage.ImageUse;
import java.io.IOException;
import java.util.ArrayList;
import java.util.Collection;
import java.util.Comparator;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.UUID;

/// Decides which layer each disk continues on. Creation times only order the candidates: a restored
/// layer is older than the one that it is meant to replace, and a forgotten one is older too.
final class ActiveLayers {
  /// A disk whose active layer the administrator must choose.
  ///
  /// @param candidates oldest first; one if the metadata lists a newer layer that is missing
  record Question(List<FoundLayer> candidates) {}

  /// @param superseded active layers of disks that continue on another one
  record Outcome(List<FoundLayer> superseded, List<Question> questions) {}

  private ActiveLayers() {}

  /// Finds overlays that an interrupted snapshot or revert has left, and that record nothing: they
  /// are empty and unlisted, and their disk has another active layer.
  static List<FoundLayer> unusedOverlays(ScannedTree tree, Set<UUID> chosen) throws IOException {
    List<FoundLayer> unused = new ArrayList<>();
    for (List<FoundLayer> active : byDisk(tree, Set.of())) {
      int left = active.size();
      for (FoundLayer layer : active.reversed()) {
        if (left > 1 && !chosen.contains(layer.id()) && isUnused(tree, layer)) {
          unused.add(layer);
          left--;
        }
      }
    }
    return unused;
  }

  private static boolean isUnused(ScannedTree tree, FoundLayer layer) throws IOException {
    FoundLayer backing = tree.file(layer.parent());
    return layer.empty()
        && layer.compute().isEmpty()
        && tree.row(layer.id()) == null
        && tree.children(layer.id()).isEmpty()
        && backing != null
        && (backing.role() == Role.ACTIVE
            || (backing.role() == Role.SNAPSHOT && backing.size() == layer.size()))
        && !isWritten(layer);
  }

  /// @param excluded layers that are set aside or become snapshots anyway
  /// @param chosen the administrator's answers
  static Outcome decide(ScannedTree tree, Set<UUID> excluded, Set<UUID> chosen) throws IOException {
    List<FoundLayer> superseded = new ArrayList<>();
    List<Question> questions = new ArrayList<>();
    for (List<FoundLayer> active : byDisk(tree, excluded)) {
      if (active.size() == 1 && !isOutdated(tree, active.getFirst(), excluded)) {
        continue;
      }
      List<FoundLayer> winners = active.stream().filter(it -> chosen.contains(it.id())).toList();
      if (winners.isEmpty() && active.size() > 1) {
        winners = written(active);
      }
      if (winners.size() == 1) {
        superseded.addAll(active);
        superseded.remove(winners.getFirst());
      } else {
        questions.add(new Question(active));
      }
    }
    return new Outcome(superseded, questions);
  }

  /// True if the metadata shows that the disk has gone on from this layer.
  private static boolean isOutdated(ScannedTree tree, FoundLayer only, Set<UUID> excluded) {
    DiskRow disk = tree.disk(only.disk());
    if (disk == null
        || disk.activeLayer().equals(only.id())
        || excluded.contains(disk.activeLayer())
        || tree.headers().chain(only.id()).stream()
            .anyMatch(each -> each.id().equals(disk.activeLayer()))) {
      return false;
    }
    LayerRow listed = tree.row(disk.activeLayer());
    return tree.row(only.id()) != null
        || (listed != null && only.identity().createdEpochMillis() < listed.createdMillis());
  }

  private static List<FoundLayer> written(List<FoundLayer> layers) throws IOException {
    List<FoundLayer> written = new ArrayList<>();
    for (FoundLayer layer : layers) {
      if (isWritten(layer)) {
        written.add(layer);
      }
    }
    return written;
  }

  /// True if a VM is writing to the layer. Its writes may not be in the index yet.
  private static boolean isWritten(FoundLayer layer) throws IOException {
    return ImageUse.of(layer.file()).written();
  }

  private static Collection<List<FoundLayer>> byDisk(ScannedTree tree, Set<UUID> excluded) {
    Map<UUID, List<FoundLayer>> byDisk = new LinkedHashMap<>();
    tree.files().stream()
        .filter(layer -> layer.role() == Role.ACTIVE && !excluded.contains(layer.id()))
        .sorted(Comparator.comparingLong(layer -> layer.identity().createdEpochMillis()))
        .forEach(layer -> byDisk.computeIfAbsent(layer.disk(), _ -> new ArrayList<>()).add(layer));
    return byDisk.values();
  }
}
