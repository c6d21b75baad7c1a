// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.admin.doctor;

import io.varve.engine.catalog.LayerRow;
import io.varve.engine.internal.disk.integrity.ChecksumEvidence;
import io.varve.engine.internal.disk.space.RangeSet;
import io.varve.engine.internal.store.pool.RefusedLayers.Dropped;
import io.varve.engine.model.NodeRole;
import io.varve.image.qcow2.format.VarveIdentity.Role;
import java.io.IOException;
import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.Deque;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.UUID;

/// Finds backing files that do not have the contents that their readers were created on.
///
/// A layer's contents are fixed from its freeze until it is retired. Copies of any age from that
/// period fit together, whatever was merged in between. That leaves three ways to go wrong:
///
/// | The backing file | Evidence |
/// |---|---|
/// | is from before its freeze | its header |
/// | was restored as an active layer, and frozen a second time | its freeze time differs from the recorded one |
/// | is retired, and a job has changed what no listed file read | its checksums or its freed ranges; without them, a reader that the job cannot have known, and traces of the job |
final class BackingMismatches {
  /// @param readers the layers that may read wrong data through `backing`
  /// @param problem what is wrong with `backing`
  /// @param blocks the ranges that are proven wrong
  record Mismatch(FoundLayer backing, Set<UUID> readers, String problem, RangeSet blocks) {}

  private final ScannedTree tree;
  private final ChecksumEvidence checksums;
  private final List<Mismatch> found = new ArrayList<>();

  private BackingMismatches(ScannedTree tree, ChecksumEvidence checksums) {
    this.tree = tree;
    this.checksums = checksums;
  }

  static List<Mismatch> in(ScannedTree tree, ChecksumEvidence checksums) throws IOException {
    BackingMismatches check = new BackingMismatches(tree, checksums);
    for (FoundLayer backing : tree.files()) {
      check.compareHeaders(backing);
      if (backing.role() == Role.RETIRED) {
        check.compareContents(backing);
      }
    }
    return check.found;
  }

  private void compareHeaders(FoundLayer backing) {
    Set<UUID> readers = new HashSet<>();
    for (FoundLayer child : tree.children(backing.id())) {
      if (backing.isUnfrozen() || isOtherFreeze(child, backing)) {
        readers.addAll(tree.headers().branch(child.id()));
      }
    }
    add(
        backing,
        readers,
        backing.isUnfrozen()
            ? "is a copy from before it became a backing file, and may lack later writes"
            : "was frozen a second time after a restore, and may have other contents",
        RangeSet.NONE);
  }

  private boolean isOtherFreeze(FoundLayer child, FoundLayer backing) {
    long frozen = backing.identity().frozenEpochMillis();
    Dropped dropped = tree.dropped(child.id());
    if (dropped != null && backing.id().equals(dropped.parent())) {
      return frozen != dropped.parentFrozen();
    }
    Long listed = tree.listedFreeze(backing.id());
    if (listed == null) {
      return false;
    }
    if (tree.row(child.id()) == null) {
      // A clock may be wrong, so this can only raise the question.
      return child.identity().createdEpochMillis() < frozen;
    }
    // The rollback of a merge gives a retired layer a new time.
    return backing.role() != Role.RETIRED && frozen != listed;
  }

  private void compareContents(FoundLayer retired) throws IOException {
    LayerRow header = tree.headers().chain(retired.id()).getFirst();
    Set<UUID> readers = new HashSet<>();
    RangeSet blocks = RangeSet.NONE;
    Set<UUID> unknown = unknownReaders(retired);
    Set<UUID> doubtful = new HashSet<>();
    for (boolean whole : unknown.isEmpty() ? List.of(false) : List.of(false, true)) {
      Optional<Map<UUID, RangeSet>> changed =
          checksums.changedBlocks(tree.headers(), header, whole);
      if (changed.isEmpty() && whole) {
        doubtful.addAll(unknown);
      } else if (changed.isEmpty() && !isListedAsRetired(retired) && checksums.areDamaged(header)) {
        // The metadata is older than the file or lost, so it does not show which readers a job
        // knew.
        tree.headers().branch(retired.id()).stream()
            .filter(id -> tree.require(id).role() != Role.RETIRED)
            .forEach(doubtful::add);
      }
      for (Map.Entry<UUID, RangeSet> each : changed.orElse(Map.of()).entrySet()) {
        if (!whole || unknown.contains(each.getKey())) {
          readers.add(each.getKey());
          blocks = blocks.plus(each.getValue());
        }
      }
    }
    for (Map.Entry<UUID, RangeSet> each :
        checksums.freedBlocks(tree.headers(), header).entrySet()) {
      readers.add(each.getKey());
      blocks = blocks.plus(each.getValue());
    }
    doubtful.removeAll(readers);
    if (!doubtful.isEmpty() && !tree.isMerging(retired.id())) {
      doubtful.retainAll(checksums.readersOfZeros(tree.headers(), header));
    }
    add(
        retired,
        doubtful,
        "belongs to a deleted snapshot, and has no checksums to show that it still has their data",
        RangeSet.NONE);
    add(retired, readers, "belongs to a deleted snapshot, and no longer has their data", blocks);
  }

  private boolean isListedAsRetired(FoundLayer layer) {
    LayerRow row = tree.row(layer.id());
    return row != null && row.role() == NodeRole.RETIRED;
  }

  /// The disks and snapshots for which jobs may not have kept a retired layer's data. One that a
  /// job did know protects all layers above it.
  private Set<UUID> unknownReaders(FoundLayer retired) {
    Set<UUID> unknown = new HashSet<>();
    Deque<FoundLayer> work = new ArrayDeque<>(tree.children(retired.id()));
    while (!work.isEmpty()) {
      FoundLayer layer = work.remove();
      if (layer.role() != Role.RETIRED) {
        boolean inherited =
            tree.row(layer.id()) == null
                && tree.headers().chain(layer.id()).stream()
                    .anyMatch(below -> unknown.contains(below.id()));
        if (!inherited && !isOlderThanMetadata(layer, retired)) {
          continue;
        }
        unknown.add(layer.id());
      }
      work.addAll(tree.children(layer.id()));
    }
    return unknown;
  }

  private boolean isOlderThanMetadata(FoundLayer layer, FoundLayer retired) {
    if (tree.dropped(layer.id()) != null) {
      return true;
    }
    LayerRow backing = tree.row(retired.id());
    if (backing == null || backing.role() != NodeRole.RETIRED) {
      return false;
    }
    LayerRow row = tree.row(layer.id());
    if (row != null) {
      return row.role() == NodeRole.RETIRED
          || (row.role() != NodeRole.ACTIVE && layer.role() == Role.ACTIVE);
    }
    // A newer layer gets onto a retired one only if a listed disk or snapshot has gone since.
    return tree.rows().stream()
        .filter(each -> each.family().equals(backing.family()) && each.role() != NodeRole.RETIRED)
        .map(each -> tree.file(each.id()))
        .allMatch(file -> file != null && file.role() != Role.RETIRED);
  }

  private void add(FoundLayer backing, Set<UUID> readers, String problem, RangeSet blocks) {
    if (!readers.isEmpty()) {
      found.add(new Mismatch(backing, Set.copyOf(readers), problem, blocks));
    }
  }
}
