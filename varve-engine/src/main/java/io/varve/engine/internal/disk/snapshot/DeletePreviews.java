// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.disk.snapshot;

import io.varve.engine.catalog.DiskRow;
import io.varve.engine.catalog.LayerRow;
import io.varve.engine.catalog.SnapshotRow;
import io.varve.engine.internal.access.open.OpenRun;
import io.varve.engine.internal.disk.merge.PunchFirst;
import io.varve.engine.internal.store.pool.Context;
import io.varve.engine.internal.store.pool.PoolDirectory;
import io.varve.engine.internal.store.tree.Family;
import io.varve.engine.internal.store.tree.MergeRange;
import io.varve.engine.internal.store.tree.Plan;
import io.varve.engine.model.DeletePreview;
import io.varve.engine.model.DeletePreview.Action;
import io.varve.engine.model.DeletePreview.Direction;
import io.varve.engine.model.DeletePreview.Step;
import io.varve.engine.model.NodeRole;
import io.varve.image.op.internal.MergeCost;
import io.varve.image.storage.FileAccess;
import io.varve.image.storage.FileStorage;
import io.varve.image.storage.LockMode;
import java.io.IOException;
import java.nio.file.NoSuchFileException;
import java.util.ArrayList;
import java.util.Collection;
import java.util.HashSet;
import java.util.List;
import java.util.Objects;
import java.util.OptionalLong;
import java.util.Set;
import java.util.UUID;

/// Previews the [Plan] of a delete, with the bytes that each step moves and frees.
public record DeletePreviews(
    Context context, PunchFirst punchFirst, PoolDirectory poolDir, Family family) {

  /// Previews the deletion of storage snapshots.
  DeletePreview ofSnapshots(List<SnapshotRow> rows) throws IOException {
    List<LayerRow> layers =
        rows.stream().map(row -> family.layer(row.layer())).filter(Objects::nonNull).toList();
    List<String> names = rows.stream().map(row -> nameOf(row)).toList();
    return preview(names, layers, Plan.ofDelete(family, layers, true));
  }

  /// Previews the deletion of a disk with all its snapshots.
  public DeletePreview ofDisk(DiskRow disk, List<String> snapshots) throws IOException {
    List<LayerRow> own = family.layersOf(disk.id());
    List<String> names = snapshots.stream().map(name -> disk.name() + "@" + name).toList();
    return preview(names, own, Plan.ofDelete(family, own, false));
  }

  private DeletePreview preview(List<String> snapshots, Collection<LayerRow> deleted, Plan plan)
      throws IOException {
    List<Step> steps = new ArrayList<>();
    List<String> notes = new ArrayList<>();
    for (LayerRow row : plan.removed()) {
      steps.add(new Step(Action.REMOVE, List.of(displayName(row)), null, null, 0, allocated(row)));
      DeleteNotes.ofGone(poolDir, row, displayName(row), notes);
    }
    List<MergeRange> merged = new ArrayList<>();
    long later = 0;
    for (MergeRange range : plan.runs()) {
      Step merge = merge(range);
      OptionalLong punched = punchFirst.preview(poolDir, family, range, plan.removed());
      if (punched.isPresent()) {
        steps.add(
            new Step(Action.KEEP, merge.layers(), merge.into(), null, 0, punched.getAsLong()));
        later += Math.max(0, merge.freedBytes() - punched.getAsLong());
      } else {
        steps.add(merge);
        merged.add(range);
        DeleteNotes.ofReader(context, poolDir, range.top(), displayName(range.top()), notes);
      }
      for (LayerRow row : range.gone()) {
        DeleteNotes.ofGone(poolDir, row, displayName(row), notes);
      }
    }
    if (merged.size() < plan.runs().size()) {
      notes.add(
          "the guest is not paused: the merge waits until the VM is off, its chain nears the limit,"
              + " or you run 'varve pool collect %s'".formatted(poolDir.row().name()));
    }
    DeleteNotes.ofRunningDisks(
        context,
        poolDir,
        family,
        merged,
        steps.stream()
            .filter(step -> step.action() != Action.KEEP)
            .mapToLong(step -> step.freedBytes() + step.movedBytes())
            .sum(),
        notes);
    for (LayerRow row : plan.kept()) {
      steps.add(new Step(Action.KEEP, List.of(displayName(row)), null, null, 0, 0));
    }
    return new DeletePreview(
        snapshots,
        steps.stream().mapToLong(Step::freedBytes).sum(),
        steps.stream().mapToLong(Step::movedBytes).sum(),
        0,
        0,
        steps,
        readers(deleted),
        notes,
        later);
  }

  private long allocated(LayerRow row) throws IOException {
    try (FileStorage open =
        FileStorage.open(poolDir.file(row), FileAccess.READ_ONLY, LockMode.NONE)) {
      return open.allocatedBytes();
    } catch (NoSuchFileException _) {
      return 0;
    }
  }

  private Step merge(MergeRange range) throws IOException {
    try (OpenRun open = OpenRun.look(poolDir, range)) {
      MergeCost cost = open.merge().cost(0);
      Direction direction =
          open.keeper() == 0
              ? Direction.UP
              : open.keeper() == range.gone().size() ? Direction.DOWN : Direction.BOTH;
      return new Step(
          Action.MERGE,
          range.gone().stream().map(this::displayName).toList(),
          displayName(range.top()),
          direction,
          cost.movedBytes(),
          open.freed(cost));
    }
  }

  /// The name of a layer in the output.
  private String displayName(LayerRow row) {
    SnapshotRow name = family.name(row.id());
    DiskRow owner = family.disk(row.disk());
    if (name != null) {
      return nameOf(name);
    }
    return row.role() == NodeRole.ACTIVE && owner != null
        ? owner.name()
        : (row.role() == NodeRole.DELETED ? "recoverable snapshot " : "retired layer ")
            + row.id().toString().substring(0, 8);
  }

  private String nameOf(SnapshotRow name) {
    DiskRow owner = family.disk(name.disk());
    return (owner == null ? "?" : owner.name()) + "@" + name.name();
  }

  /// The disks and snapshots that are backed by the deleted layers, directly or through retired
  /// ones.
  private List<String> readers(Collection<LayerRow> deleted) {
    Set<UUID> passed = new HashSet<>();
    deleted.forEach(row -> passed.add(row.id()));
    Set<UUID> readers = new HashSet<>();
    List<LayerRow> work = new ArrayList<>(deleted);
    while (!work.isEmpty()) {
      for (LayerRow on : family.children(work.removeLast().id())) {
        if (passed.contains(on.id())) {
          continue;
        }
        if (on.role() == NodeRole.RETIRED) {
          passed.add(on.id());
          work.add(on);
        } else if (on.role() != NodeRole.DELETED) {
          readers.add(on.id());
        }
      }
    }
    return family.layers().stream()
        .filter(row -> readers.contains(row.id()))
        .map(this::displayName)
        .distinct()
        .toList();
  }
}
