// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.vm.core;

import io.varve.engine.DiskAddress;
import io.varve.engine.catalog.DiskRow;
import io.varve.engine.catalog.LayerRow;
import io.varve.engine.internal.access.machine.DeletedVms;
import io.varve.engine.internal.access.machine.RegisteredVm;
import io.varve.engine.internal.access.machine.VmConnector;
import io.varve.engine.internal.access.machine.VmMembership;
import io.varve.engine.internal.access.machine.VmSession;
import io.varve.engine.internal.disk.snapshot.UndoSnapshots;
import io.varve.engine.internal.store.lifecycle.PendingRemark;
import io.varve.engine.internal.store.lifecycle.RemarkRow;
import io.varve.engine.internal.store.pool.Context;
import io.varve.engine.internal.store.pool.PoolDirectory;
import io.varve.engine.internal.store.pool.Problems;
import io.varve.engine.internal.store.tree.Family;
import io.varve.engine.internal.store.tree.FreeNames;
import io.varve.engine.internal.store.tree.ResolvedDisk;
import io.varve.engine.model.Consistency;
import io.varve.engine.model.VmDeleteSpec;
import io.varve.engine.view.VmTrash;
import io.varve.engine.vm.NonFileDisk;
import io.varve.engine.vm.RunningVm;
import io.varve.engine.vm.ServedDisk;
import io.varve.engine.vm.VmDisk;
import io.varve.engine.vm.VmFile;
import io.varve.engine.vm.VmGoneException;
import io.varve.image.UnsupportedImageException;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.time.Instant;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.HashSet;
import java.util.List;
import java.util.Set;
import java.util.TreeSet;
import java.util.UUID;
import org.jspecify.annotations.Nullable;

/// Decides what outlasts the delete of a VM, and saves what its recovery needs.
///
/// A recoverable VM gets a last snapshot, `@before-delete`, which is deleted and undeleted with its
/// disks. `vm define` then takes the definition and the firmware from it, as from any snapshot.
final class VmDeletePlanner {
  private static final String SNAPSHOT = "before-delete";

  private final Context context;
  private final VmConnector connector;
  private final VmSnapshotter snapshotter;
  private final DeletedVms records;
  private final RegisteredVm vm;
  private final List<ResolvedDisk> own;
  private final List<ResolvedDisk> recorded;
  private final VmDeleteSpec spec;

  /// The record of a delete that was interrupted after its first disk.
  private final DeletedVms.@Nullable Entry interrupted;

  private boolean defined;
  private final List<String> lostDevices = new ArrayList<>();
  private boolean otherDisks;
  private List<VmFile> firmware;

  /// Why a last snapshot is not possible.
  private final @Nullable String obstacle;

  /// True if the VM gets the default grace period.
  private final boolean expendable;

  /// False if the firmware as of the delete is in no snapshot.
  private boolean saved;

  /// @param own the disks to delete
  VmDeletePlanner(VmDeletes deletes, RegisteredVm vm, List<ResolvedDisk> own, VmDeleteSpec spec)
      throws IOException {
    this.context = deletes.context();
    this.connector = deletes.connector();
    this.snapshotter = deletes.snapshotter();
    this.records = new DeletedVms(context);
    this.vm = vm;
    this.own = own;
    this.recorded = deletes.disks().recordedDisks(vm);
    this.spec = spec;
    this.firmware = connector.catalog().paths().recordedFiles(vm.name());
    if (!vm.isMirrored()) {
      readDomain(deletes);
    }
    this.interrupted = records.interrupted(vm, own).orElse(null);
    boolean wantsDefault = wantsDefaultGrace();
    this.obstacle = wantsDefault || !shortestPeriod(spec.grace()).isZero() ? obstacle() : null;
    this.expendable = wantsDefault && obstacle == null;
    this.saved = interrupted == null ? obstacle == null : interrupted.saved();
  }

  private void readDomain(VmDeletes deletes) throws IOException {
    try (VmSession session = connector.hypervisor(vm)) {
      RunningVm guest = session.vm();
      defined = guest.stored() != null;
      firmware = guest.files();
      for (VmDisk disk : guest.disks()) {
        if (disk.writable() && deletes.disks().disk(disk) == null) {
          boolean lost =
              Files.notExists(disk.file())
                  ? PoolDirectory.layerOf(disk.file()).isPresent()
                  : deletes.disks().isDeleted(disk);
          if (lost) {
            lostDevices.add(disk.device());
          }
          otherDisks |= !lost && !Files.notExists(disk.file());
        }
      }
      for (ServedDisk export : guest.served()) {
        if (export.writable() && deletes.servedFiles().find(export) == null) {
          boolean lost =
              vm.recordedDisks().stream().anyMatch(disk -> disk.address().equals(export.name()));
          if (lost) {
            lostDevices.add(export.device());
          }
          otherDisks |= !lost;
        }
      }
      otherDisks |= guest.nonFileDisks().stream().anyMatch(NonFileDisk::writable);
    } catch (VmGoneException _) {
      // Its firmware files may have outlasted its definition.
    }
  }

  private boolean wantsDefaultGrace() {
    return spec.grace() == null
        && interrupted == null
        && !vm.isMirrored()
        && shortestPeriod(null).compareTo(VmTrash.DEFAULT_GRACE) < 0
        && own.stream().anyMatch(this::hasUserSnapshot);
  }

  private boolean hasUserSnapshot(ResolvedDisk disk) {
    return context.read(tx ->
        tx.snapshots(disk.disk().id()).stream()
            .anyMatch(row -> {
              RemarkRow.Mark mark = RemarkRow.of(tx, disk.disk(), row.id()).mark();
              // A user who renames a snapshot takes it over.
              return mark.origin() == RemarkRow.Origin.USER
                  || mark.origin() == RemarkRow.Origin.VM_CLONE
                  || !mark.name().equals(row.name());
            }));
  }

  private Duration shortestPeriod(@Nullable Duration grace) {
    return own.stream()
        .map(disk -> period(disk, grace))
        .min(Comparator.naturalOrder())
        .orElse(Duration.ZERO);
  }

  private static Duration period(ResolvedDisk disk, @Nullable Duration grace) {
    return grace == null ? Duration.ofMillis(disk.poolDir().row().undeleteMillis()) : grace;
  }

  private @Nullable String obstacle() throws IOException {
    for (ResolvedDisk disk : own) {
      if (!disk.poolDir().virtual()) {
        return disk.address() + " is on external storage";
      }
      if (snapshotter.kinds().areCompute(List.of(disk))) {
        return "the pool of %s takes only compute snapshots".formatted(disk.address());
      }
      for (LayerRow layer : family(disk).layersOf(disk.disk().id())) {
        if (Files.notExists(disk.poolDir().file(layer))) {
          return "a file of %s is missing".formatted(disk.address());
        }
      }
    }
    try {
      return new UndoSnapshots(context, connector, snapshotter.snapshotViews())
          .obstacle(own, false);
    } catch (UnsupportedImageException e) {
      // A disk that cannot be read can still be deleted.
      return Problems.of(e).reason();
    }
  }

  private Family family(ResolvedDisk disk) {
    return context.read(tx -> Family.read(tx, disk.disk().family()));
  }

  /// The grace period of one of the disks; null for its pool's setting.
  @Nullable Duration grace(ResolvedDisk disk) {
    if (spec.grace() == null && interrupted != null) {
      return remaining(interrupted);
    }
    return expendable && period(disk, null).compareTo(VmTrash.DEFAULT_GRACE) < 0
        ? VmTrash.DEFAULT_GRACE
        : spec.grace();
  }

  private Duration remaining(DeletedVms.Entry entry) {
    return Duration.ofMillis(Math.max(0, entry.untilMillis() - context.now()));
  }

  private Duration recoverableFor() {
    if (vm.isMirrored() || vm.vmId() == null) {
      return Duration.ZERO;
    }
    if (interrupted != null) {
      return Duration.ZERO.equals(spec.grace()) && !own.isEmpty()
          ? Duration.ZERO
          : remaining(interrupted);
    }
    boolean possible =
        own.stream()
            .allMatch(disk ->
                disk.poolDir().virtual()
                    && Files.exists(
                        disk.poolDir().file(PoolDirectory.fileName(disk.disk().activeLayer()))));
    return !possible
        ? Duration.ZERO
        : expendable ? VmTrash.DEFAULT_GRACE : shortestPeriod(spec.grace());
  }

  /// A domain goes if it could not start without the deleted disks.
  private boolean undefines() {
    return defined
        && (spec.undefine() || !own.isEmpty() || (!lostDevices.isEmpty() && recorded.isEmpty()));
  }

  /// A disk that stays may be useless without the TPM, and so may one that is recovered.
  private boolean keepsFirmware() {
    return !undefines()
        || (otherDisks && !spec.undefine())
        || (!saved && !recoverableFor().isZero());
  }

  /// Saves the VM's state and its connection, if it is recoverable. Call it before the first disk
  /// is deleted.
  void save() throws IOException {
    forgetExpired();
    Duration period = recoverableFor();
    if (interrupted != null || period.isZero()) {
      return;
    }
    long until = context.now() + period.toMillis();
    if (saved && (defined || !firmware.isEmpty())) {
      saved = takeSnapshot(Instant.ofEpochMilli(until));
    }
    records.add(connector.catalog().require(vm.name()), own, until, expendable, saved);
  }

  private boolean takeSnapshot(Instant expires) {
    List<String> troubles =
        snapshotter
            .operations()
            .onDisks(
                own.stream().map(disk -> DiskAddress.parse(disk.address())).toList(),
                found -> {
                  Set<String> taken = new HashSet<>();
                  for (ResolvedDisk disk : found) {
                    context
                        .read(tx -> tx.snapshots(disk.disk().id()))
                        .forEach(row -> taken.add(row.name()));
                  }
                  return snapshotter
                      .takeOffline(
                          vm.name(),
                          found,
                          FreeNames.derive(SNAPSHOT, taken),
                          Consistency.OFF,
                          PendingRemark.replaced(expires),
                          () -> {})
                      .troubles();
                });
    troubles.forEach(context.config().progress()::warning);
    return troubles.isEmpty();
  }

  /// A deleted disk can be recovered until it is collected, which may be long after its period.
  private void forgetExpired() throws IOException {
    for (DeletedVms.Entry entry : records.all()) {
      if (entry.untilMillis() < context.now() - Duration.ofDays(30).toMillis()) {
        records.remove(entry.id());
      }
    }
  }

  VmTrash.Plan plan() throws IOException {
    List<Path> created = connector.catalog().paths().createdFiles(vm.name());
    boolean domainStays = defined && !undefines();
    List<Path> files =
        vm.isMirrored() || domainStays || !keepsFirmware()
            ? List.of()
            : firmware.stream()
                .map(VmFile::file)
                .filter(file -> !Files.notExists(file) && !created.contains(file))
                .toList();
    Duration period = recoverableFor();
    return new VmTrash.Plan(
        period,
        period.isZero() && wantsDefaultGrace() ? obstacle : null,
        undefines(),
        domainStays,
        files,
        new VmMembership(context).formerDisks(vm, this::isOwn),
        clones(),
        List.copyOf(lostDevices));
  }

  private boolean isOwn(UUID disk) {
    return own.stream().anyMatch(each -> each.disk().id().equals(disk));
  }

  private List<String> clones() {
    Set<String> clones = new TreeSet<>();
    for (ResolvedDisk disk : own) {
      Family family = family(disk);
      for (DiskRow other : family.disks()) {
        if (!isOwn(other.id())
            && family.chain(other.activeLayer()).stream().anyMatch(layer -> isOwn(layer.disk()))) {
          clones.add(disk.poolDir().row().name() + "/" + other.name());
        }
      }
    }
    return List.copyOf(clones);
  }
}
