// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.vm.relocate;

import io.varve.engine.ProblemCode;
import io.varve.engine.RefusedException;
import io.varve.engine.catalog.DiskRow;
import io.varve.engine.file.FileSystemIds;
import io.varve.engine.internal.access.drift.FormerFiles;
import io.varve.engine.internal.access.machine.VmCatalog;
import io.varve.engine.internal.store.lifecycle.CreatorRights;
import io.varve.engine.internal.store.lifecycle.MirrorRow;
import io.varve.engine.internal.store.lifecycle.ScheduleRow;
import io.varve.engine.internal.store.lifecycle.ScheduleRule;
import io.varve.engine.internal.store.pool.Context;
import io.varve.engine.internal.store.pool.PoolDirectory;
import io.varve.engine.internal.store.tree.ResolvedDisk;
import io.varve.engine.model.Cadence;
import io.varve.engine.model.Keep;
import io.varve.engine.model.Schedule;
import io.varve.engine.model.ScheduleSubject;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.Objects;
import java.util.Optional;
import java.util.UUID;
import org.jspecify.annotations.Nullable;

/// Decides whether a move would take a VM's backups off their drive, and plans the replicas that
/// stay there instead.
///
/// Mirrors are a backup if they have a snapshot, and are on another file system than the VM's
/// images. They stop being one if the VM is adopted, or if they move to the file system of the
/// images. The latter also applies to disks that were such mirrors.
final class BackupRetainer {
  private final Context context;
  private final List<ResolvedDisk> disks;
  private final PoolDirectory to;
  private final boolean adopting;
  private final boolean hasSnapshots;
  private final FileSystemIds fileSystems = new FileSystemIds();

  /// @param disks all that the request names, including those that have moved already
  BackupRetainer(Context context, List<ResolvedDisk> disks, PoolDirectory to, boolean adopting) {
    this.context = context;
    this.disks = disks;
    this.to = to;
    this.adopting = adopting;
    this.hasSnapshots =
        context.read(
            tx -> disks.stream().anyMatch(each -> !tx.snapshots(each.disk().id()).isEmpty()));
  }

  boolean leavesBackups(PoolDirectory from) {
    if (!hasSnapshots || disks.stream().allMatch(disk -> image(disk.disk()).isEmpty())) {
      return false;
    }
    Optional<String> source = poolFileSystem(from);
    Optional<String> target = poolFileSystem(to);
    // Within a file system, a move links the files, so their headers must not change.
    return source.isPresent()
        && target.isPresent()
        && !source.equals(target)
        && disks.stream()
            .flatMap(disk -> image(disk.disk()).stream())
            .map(this::fileSystemOf)
            .anyMatch(image -> !image.equals(source) && (adopting || image.equals(target)));
  }

  /// Refuses a directory that cannot be examined, because it may be on a backup drive.
  private Optional<String> poolFileSystem(PoolDirectory pool) {
    Optional<String> id = fileSystems.of(pool.folder().toString());
    if (id.isEmpty() && Files.isDirectory(pool.folder())) {
      throw new RefusedException(
          ProblemCode.VM_REFUSED,
          "the file system of pool '%s' cannot be identified".formatted(pool.row().name()),
          "Check that its drive is mounted and readable, and repeat the command.");
    }
    return id;
  }

  /// The location of the image that a disk mirrors, or has mirrored.
  private Optional<String> image(DiskRow disk) {
    Optional<MirrorRow> mirror = MirrorRow.of(context, disk);
    return mirror.isEmpty()
        ? FormerFiles.mirrored(context, disk)
        : mirror.filter(row -> !row.medium()).map(row -> Objects.toString(row.source(), ""));
  }

  /// A deleted image counts as being where its directory is.
  private Optional<String> fileSystemOf(String image) {
    boolean deleted = image.startsWith("/") && Files.notExists(Path.of(image));
    return fileSystems.of(deleted ? String.valueOf(Path.of(image).getParent()) : image);
  }

  /// What the replica of a disk keeps: all that the disk does, and what the VM's other destinations
  /// do. Null if the disk has no schedule.
  @Nullable Keep retention(String vm, DiskRow disk) throws IOException {
    Optional<String> ofVm = new VmCatalog(context).schedule(vm);
    String rule =
        rule(disk, disk.id()).or(() -> ofVm).or(() -> rule(disk, disk.pool())).orElse(null);
    if (rule == null) {
      return null;
    }
    Schedule schedule;
    try {
      schedule = ScheduleRule.parse(rule, ScheduleSubject.vm(vm));
    } catch (IllegalArgumentException e) {
      throw new RefusedException(
          ProblemCode.VM_REFUSED,
          "the schedule of VM '%s' cannot be read: %s".formatted(vm, e.getMessage()),
          "Set it again: varve vm protect %s --keep RULE".formatted(vm));
    }
    Keep destKeep = Objects.requireNonNullElse(schedule.history().destKeep(), schedule.keep());
    return schedule.keep().isNone() || destKeep.isNone()
        ? Keep.NONE
        : schedule.keep().union(destKeep);
  }

  private Optional<String> rule(DiskRow disk, UUID subject) {
    return context
        .read(tx -> ScheduleRow.ROWS.in(tx, disk.pool()).get(subject))
        .map(ScheduleRow::rule);
  }

  /// @param disk any of the family that moves
  MoveFamily.Replicas plan(String vm, ResolvedDisk disk) throws IOException {
    Keep keep = retention(vm, disk.disk());
    return new MoveFamily.Replicas(
        context.newId(),
        vm,
        new VmCatalog(context).id(vm).orElse(null),
        disks.stream().map(each -> each.disk().id()).toList(),
        keep == null
            ? null
            : ScheduleRule.encode(
                new Schedule(
                    ScheduleSubject.disk(disk.address()), keep, Cadence.of(keep), 100, false),
                CreatorRights.UNLIMITED));
  }

  String note(String vm, ResolvedDisk disk) throws IOException {
    Keep keep = retention(vm, disk.disk());
    String stays =
        "the snapshots of %s also stay in pool %s, as a replica"
            .formatted(disk.disk().name(), disk.poolDir().row().name());
    return keep == null
        ? stays
        : "%s that upkeep updates, and that keeps %s"
            .formatted(stays, keep.isNone() ? "everything" : keep.words());
  }
}
