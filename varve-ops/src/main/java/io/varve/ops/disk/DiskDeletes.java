// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.disk;

import io.varve.api.ApiException;
import io.varve.api.disk.DeleteDisk;
import io.varve.api.disk.DeleteDisks;
import io.varve.api.disk.Deletion;
import io.varve.api.disk.DeletionReport;
import io.varve.api.disk.Disk;
import io.varve.api.disk.DiskDeletionPlan;
import io.varve.api.disk.DiskDeletionPreview;
import io.varve.api.disk.PlanDiskDeletion;
import io.varve.api.disk.UndeleteDisk;
import io.varve.engine.DamagedException;
import io.varve.engine.DiskAddress;
import io.varve.engine.NotFoundException;
import io.varve.engine.ProblemCode;
import io.varve.engine.Varve;
import io.varve.engine.model.DeleteOutcome;
import io.varve.engine.model.DeletePreview;
import io.varve.engine.model.DiskView;
import io.varve.engine.view.Internals;
import io.varve.ops.Addresses;
import io.varve.ops.Glob;
import io.varve.ops.NameFilter;
import io.varve.ops.OperationContext;
import io.varve.ops.machine.VmResults;
import java.time.Duration;
import java.util.ArrayList;
import java.util.LinkedHashMap;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Map;

/// Deletes and recovers disks.
final class DiskDeletes {
  private DiskDeletes() {}

  static Deletion delete(DeleteDisk request, OperationContext context) {
    List<String> disk = List.of(address(request).toString());
    DeleteDisks one =
        new DeleteDisks(disk, request.withSnapshots(), request.grace(), request.background());
    return deleteMany(one, context).deletions().getFirst();
  }

  static DiskDeletionPreview preview(DeleteDisk request, OperationContext context) {
    Deletions.grace(request.grace());
    return preview(
        context.varve(), context.varve().disks().show(address(request)), request.withSnapshots());
  }

  private static DiskAddress address(DeleteDisk request) {
    Deletions.refusePatterns(request.pool(), request.disk());
    return Addresses.disk(request.pool(), request.disk());
  }

  private static DiskDeletionPreview preview(Varve varve, DiskView disk, boolean withSnapshots) {
    DeletePreview preview = varve.disks().previewDelete(DiskResults.address(disk), withSnapshots);
    return new DiskDeletionPreview(
        Deletions.preview(preview),
        disk.address(),
        Internals.of(varve).vmDirectory().vmsOf(disk.id()));
  }

  static DeletionReport deleteMany(DeleteDisks request, OperationContext context) {
    request.disks().forEach(Deletions::refusePatterns);
    Duration grace = Deletions.grace(request.grace());
    Varve varve = context.varve();
    List<DiskView> disks = select(varve, request.disks());
    disks.forEach(disk -> context.concerns(disk.pool()));
    requireUnused(varve, disks);
    return Deletions.run(
        context,
        disks,
        disk -> {
          List<String> vms = Internals.of(varve).vmDirectory().vmsOf(disk.id());
          DeleteOutcome outcome =
              varve.disks().delete(DiskResults.address(disk), request.withSnapshots(), grace);
          vms.forEach(
              vm -> context.warn("VM '%s' has lost its disk %s".formatted(vm, disk.address())));
          return new Deletions.Deleted(List.of(disk.address()), outcome);
        },
        request.background(),
        List.of());
  }

  static DiskDeletionPlan plan(PlanDiskDeletion request, OperationContext context) {
    Duration grace = Deletions.grace(request.grace());
    Varve varve = context.varve();
    List<DiskView> disks = select(varve, request.disks());
    if (!request.previews()) {
      requireUnused(varve, disks);
    }
    boolean permanent =
        disks.stream()
            .map(DiskView::pool)
            .distinct()
            .map(varve.pools()::show)
            .anyMatch(pool ->
                pool.kind() == io.varve.engine.model.PoolKind.VIRTUAL
                    && (grace == null ? pool.undeleteFor() : grace).isZero());
    List<String> notes = new ArrayList<>();
    disks.forEach(disk -> notes.addAll(VmResults.membership(varve, disk)));
    if (request.notes() && disks.size() == 1) {
      notes.addAll(notes(varve, disks.getFirst(), request.withSnapshots()));
    }
    return new DiskDeletionPlan(
        disks.stream().map(DiskResults::disk).toList(),
        permanent,
        notes,
        request.previews()
            ? disks.stream().map(disk -> preview(varve, disk, request.withSnapshots())).toList()
            : List.of());
  }

  private static List<String> notes(Varve varve, DiskView disk, boolean withSnapshots) {
    try {
      return preview(varve, disk, withSnapshots).preview().notes();
    } catch (DamagedException _) {
      // A disk that cannot be read can still be deleted.
      return List.of();
    }
  }

  /// If one disk is in use, none is deleted.
  private static void requireUnused(Varve varve, List<DiskView> disks) {
    disks.forEach(disk -> varve.disks().requireUnused(DiskResults.address(disk)));
  }

  /// Each disk once. A pattern never matches a pool: `ma*` is not every disk of the pool `main`.
  private static List<DiskView> select(Varve varve, List<String> names) {
    if (names.isEmpty()) {
      throw ApiException.usage("`disks` is empty", "name at least one disk");
    }
    Map<String, DiskView> selected = new LinkedHashMap<>();
    List<DiskView> all =
        names.stream().anyMatch(Glob::isOne) ? varve.disks().list(null) : List.of();
    for (String text : new LinkedHashSet<>(names)) {
      List<DiskView> found =
          Glob.isOne(text)
              ? matching(all, text)
              : List.of(varve.disks().show(DiskAddress.parseDisk(text)));
      found.forEach(disk -> selected.putIfAbsent(disk.address(), disk));
    }
    return List.copyOf(selected.values());
  }

  private static List<DiskView> matching(List<DiskView> all, String pattern) {
    NameFilter filter = new NameFilter(pattern);
    List<DiskView> found =
        all.stream()
            .filter(disk -> filter.matches(pattern.contains("/") ? disk.address() : disk.name()))
            .toList();
    if (found.isEmpty()) {
      throw new NotFoundException(
          ProblemCode.DISK_NOT_FOUND,
          "no disk matches '" + pattern + "'",
          "List the disks: varve disk list.");
    }
    return found;
  }

  static Disk undelete(UndeleteDisk request, OperationContext context) {
    DiskView disk =
        context
            .varve()
            .disks()
            .undelete(Addresses.disk(request.pool(), request.disk()), request.as());
    context.concerns(disk.pool());
    return DiskResults.disk(disk);
  }
}
