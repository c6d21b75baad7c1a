// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.snapshot;

import io.varve.api.ApiException;
import io.varve.api.disk.Deletion;
import io.varve.api.disk.DeletionPreview;
import io.varve.api.disk.DeletionReport;
import io.varve.api.snapshot.DeleteSnapshot;
import io.varve.api.snapshot.DeleteSnapshots;
import io.varve.api.snapshot.SelectionPreview;
import io.varve.api.snapshot.Snapshot;
import io.varve.api.snapshot.UndeleteSnapshot;
import io.varve.engine.DiskAddress;
import io.varve.engine.Snapshots;
import io.varve.engine.Varve;
import io.varve.engine.model.VmSnapshotView;
import io.varve.engine.text.Names;
import io.varve.engine.view.Internals;
import io.varve.engine.view.NameWithId;
import io.varve.ops.Addresses;
import io.varve.ops.Glob;
import io.varve.ops.OperationContext;
import io.varve.ops.disk.Deletions;
import io.varve.ops.machine.VmResults;
import java.time.Duration;
import java.util.ArrayList;
import java.util.HashSet;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Set;
import java.util.UUID;
import java.util.stream.Collectors;

/// Deletes and recovers snapshots, and previews deletes.
final class SnapshotDeletes {
  private SnapshotDeletes() {}

  static Deletion delete(DeleteSnapshot request, OperationContext context) {
    return deleteSelection(selection(request), context).deletions().getFirst();
  }

  static DeletionPreview preview(DeleteSnapshot request, OperationContext context) {
    return previewSelection(selection(request), context).previews().getFirst();
  }

  private static DeleteSnapshots selection(DeleteSnapshot request) {
    Deletions.refusePatterns(request.pool(), request.disk(), request.snapshot());
    String address = Addresses.of(request.pool(), request.disk(), request.snapshot()).toString();
    return new DeleteSnapshots(List.of(address), true, request.grace(), request.background());
  }

  static SelectionPreview previewSelection(DeleteSnapshots request, OperationContext context) {
    Deletions.grace(request.grace());
    Snapshots snapshots = context.varve().snapshots();
    List<List<DiskAddress>> groups = groups(request, context);
    List<DeletionPreview> previews =
        groups.stream().map(snapshots::preview).map(Deletions::preview).toList();
    return new SelectionPreview(
        groups.stream().flatMap(List::stream).map(DiskAddress::toString).toList(),
        previews.stream().mapToLong(DeletionPreview::freedBytes).sum(),
        previews.stream().mapToLong(DeletionPreview::movedBytes).sum(),
        previews.stream().mapToLong(DeletionPreview::freedInFileBytes).sum(),
        previews,
        savedMemory(context.varve(), groups.stream().flatMap(List::stream).toList()));
  }

  /// The memory of a VM snapshot is deleted with any of its disks. That of a compute snapshot is
  /// inside an image, and is counted there.
  private static long savedMemory(Varve varve, List<DiskAddress> selection) {
    List<String> external = VmResults.externalPools(Internals.of(varve).poolsWithoutSpace());
    Set<String> vms = new HashSet<>();
    Set<UUID> ids = new HashSet<>();
    selection.stream()
        .filter(each -> !external.contains(each.pool()))
        .collect(
            Collectors.groupingBy(
                DiskAddress::diskOnly,
                Collectors.mapping(SnapshotDeletes::name, Collectors.toSet())))
        .forEach((disk, names) -> {
          List<String> own = Internals.of(varve).vmDirectory().vmsOf(varve.disks().show(disk).id());
          vms.addAll(own);
          if (!own.isEmpty()) {
            varve.snapshots().list(disk).stream()
                .filter(each -> names.contains(each.name()))
                .forEach(each -> ids.add(each.id()));
          }
        });
    return vms.stream()
        .flatMap(vm -> Internals.of(varve).rollbacks().inspect(vm).snapshots().stream())
        .filter(each -> each.ids().values().stream().anyMatch(ids::contains))
        .mapToLong(VmSnapshotView::memoryBytes)
        .sum();
  }

  static DeletionReport deleteSelection(DeleteSnapshots request, OperationContext context) {
    Duration grace = Deletions.grace(request.grace());
    Snapshots snapshots = context.varve().snapshots();
    List<List<DiskAddress>> groups = groups(request, context);
    List<DiskAddress> disks =
        groups.stream().flatMap(List::stream).map(DiskAddress::diskOnly).distinct().toList();
    disks.forEach(disk -> context.concerns(Objects.requireNonNull(disk.pool())));
    // The engine refuses a group as a whole. With several, a refusal must precede the first delete.
    if (groups.size() > 1) {
      groups.forEach(group -> snapshots.requireDeletable(group, grace));
    }
    return Deletions.run(
        context,
        groups,
        group -> new Deletions.Deleted(names(group, snapshots), snapshots.delete(group, grace)),
        request.background(),
        disks);
  }

  /// As DISK@NAME, also for a compute snapshot that was given as `#ID`.
  private static List<String> names(List<DiskAddress> group, Snapshots snapshots) {
    return group.stream()
        .map(each ->
            each.disk()
                + "@"
                + (String.valueOf(each.snapshot()).startsWith("#")
                    ? snapshots.show(each).name()
                    : name(each)))
        .toList();
  }

  private static String name(DiskAddress snapshot) {
    return NameWithId.parse(Objects.requireNonNull(snapshot.snapshot())).name();
  }

  /// Expands ranges, and divides the selection into the groups that the engine deletes in one step.
  private static List<List<DiskAddress>> groups(DeleteSnapshots request, OperationContext context) {
    Snapshots snapshots = context.varve().snapshots();
    if (request.snapshots().isEmpty()) {
      throw ApiException.usage("`snapshots` is empty", "name at least one snapshot");
    }
    List<DiskAddress> all =
        request.snapshots().stream()
            .flatMap(text -> expand(text, snapshots).stream())
            .flatMap(each -> SnapshotChanges.members(context, each).stream())
            .toList();
    List<List<DiskAddress>> related = snapshots.related(all);
    if (!request.perDisk()) {
      return related;
    }
    Map<DiskAddress, List<DiskAddress>> byDisk = new LinkedHashMap<>();
    related.stream()
        .flatMap(List::stream)
        .forEach(each -> byDisk.computeIfAbsent(each.diskOnly(), _ -> new ArrayList<>()).add(each));
    return List.copyOf(byDisk.values());
  }

  private static List<DiskAddress> expand(String text, Snapshots snapshots) {
    Deletions.refusePatterns(text.replaceFirst("(?s)@.*", ""));
    DiskAddress address = DiskAddress.parseSnapshot(text);
    if (NameWithId.parse(text).id() != null) {
      return List.of(address);
    }
    if (Glob.isOne(text)) {
      // A compute snapshot that QEMU took may have a wildcard in its name.
      if (snapshots.list(address.diskOnly()).stream()
          .noneMatch(each -> each.name().equals(address.snapshot()))) {
        throw Deletions.patternRefused();
      }
    }
    if (!text.contains(Names.RANGE)) {
      return List.of(address);
    }
    // Without a pool, each name may be that of a VM's snapshot.
    return snapshots.select(address).stream()
        .map(each -> address.diskOnly().at(name(each)))
        .toList();
  }

  static Snapshot undelete(UndeleteSnapshot request, OperationContext context) {
    DiskAddress address = Addresses.of(request.pool(), request.disk(), request.snapshot());
    return SnapshotResults.snapshot(
        context.internals().snapshotEdits().undelete(address, request.as()));
  }
}
