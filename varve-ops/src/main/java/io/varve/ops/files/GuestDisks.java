// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.files;

import io.varve.api.files.FileOperations;
import io.varve.backup.Backup;
import io.varve.backup.BackupList;
import io.varve.backup.Manifest;
import io.varve.backup.Repository;
import io.varve.engine.CancelledException;
import io.varve.engine.DiskAddress;
import io.varve.engine.NotFoundException;
import io.varve.engine.ProblemCode;
import io.varve.engine.Varve;
import io.varve.engine.VarveException;
import io.varve.engine.replica.Destination;
import io.varve.engine.replica.ReplicaReader;
import io.varve.engine.view.Internals;
import io.varve.engine.view.VmDirectory;
import io.varve.ops.Addresses;
import io.varve.ops.OperationContext;
import io.varve.ops.Problems;
import io.varve.ops.peer.Destinations;
import io.varve.ops.repository.RepositoryAccess;
import java.io.Closeable;
import java.io.IOException;
import java.util.ArrayList;
import java.util.List;
import java.util.Objects;
import java.util.Optional;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;

/// The snapshot that a request names, and those of the other disks of its VM. Not thread-safe.
final class GuestDisks implements Closeable {
  /// @param address `pool/disk` or `repo::repository/disk`
  record Disk(String address, SnapshotWindow window, DiskReader reader, PartitionTable table) {}

  private final OperationContext context;
  private final VolumeChoice choice;
  private final Resources resources = new Resources();
  private final List<Disk> disks = new ArrayList<>();
  private final List<String> warnings = new ArrayList<>();
  private String name = "";
  private boolean wholeVm;

  GuestDisks(OperationContext context, VolumeChoice choice) {
    this.context = context;
    this.choice = choice;
  }

  /// The disk that was named, or else the VM's first, and then the others.
  List<Disk> all() {
    return disks;
  }

  /// The snapshot as it was given; for the newest backup, with its name.
  String name() {
    return name;
  }

  /// The disks that may have the root file system. A data disk that is named is read by itself.
  List<Disk> named() {
    return wholeVm ? disks : disks.subList(0, 1);
  }

  List<String> warnings() {
    return warnings;
  }

  /// @param disk the name of a disk, or else of a VM
  void open(@Nullable String pool, String disk, String snapshot) throws IOException {
    Optional<Destination> repository =
        pool == null ? context.storage(disk).repositoryOf(snapshot) : Optional.empty();
    if (repository.isPresent()) {
      openBackup(repository.get(), disk, snapshot);
    } else if (pool != null && Destination.repositoryIn(pool).isPresent()) {
      openBackup(Destinations.parse(pool), Addresses.of(null, disk, snapshot).disk(), snapshot);
    } else {
      openSnapshot(Addresses.of(pool, disk, snapshot), snapshot);
    }
  }

  private void openSnapshot(DiskAddress address, String snapshot) throws IOException {
    name = address.toString();
    Varve varve = context.varve();
    List<VmDirectory.Listing> vms = Internals.of(varve).vmDirectory().list();
    List<String> ofNamesake =
        vms.stream()
            .filter(vm -> vm.name().equals(address.disk()))
            .map(VmDirectory.Listing::disks)
            .filter(all ->
                address.pool() == null
                    || all.stream().map(Addresses::pool).anyMatch(address.pool()::equals))
            .findFirst()
            .orElse(List.of());
    String first;
    try {
      first = Internals.of(varve).diskHost().find(address.diskOnly()).address().toString();
    } catch (NotFoundException e) {
      first =
          having(ofNamesake, snapshot)
              .findFirst()
              .or(() -> ofNamesake.stream().findFirst())
              .orElseThrow(() -> e);
    }
    wholeVm = ofNamesake.contains(first);
    if (!wholeVm && !ofNamesake.isEmpty()) {
      warnings.add(
          "this is the disk %s; the VM of the same name has %s"
              .formatted(first, String.join(", ", ofNamesake)));
    }
    Opener opener = disk -> SnapshotWindow.open(varve, DiskAddress.parse(disk).at(snapshot));
    add(first, opener);
    List<VmDirectory.Listing> owners =
        vms.stream()
            .filter(vm -> vm.disks().contains(disks.getFirst().address))
            .filter(vm -> !wholeVm || vm.name().equals(address.disk()))
            .toList();
    if (owners.size() == 1) {
      DiskAddress ofVm = Addresses.of(null, owners.getFirst().name(), snapshot);
      addOthers(
          owners.getFirst().disks(),
          disk -> {
            requireTogether(ofVm, disk);
            return opener.open(disk);
          });
    }
  }

  /// Refuses unless the VM's snapshot has both this disk and the first one.
  private void requireTogether(DiskAddress ofVm, String disk) {
    if (!context.internals().snapshotEdits().members(ofVm).stream()
        .filter(member -> Objects.equals(member.snapshot(), ofVm.snapshot()))
        .map(member -> member.diskOnly().toString())
        .toList()
        .containsAll(List.of(disks.getFirst().address, disk))) {
      throw new NotFoundException(
          ProblemCode.SNAPSHOT_NOT_FOUND,
          "it has no snapshot '%s' that was taken with that of %s"
              .formatted(ofVm.snapshot(), disks.getFirst().address),
          "List the VM's snapshots: varve vm show " + ofVm.disk());
    }
  }

  private Stream<String> having(List<String> addresses, String snapshot) {
    return addresses.stream()
        .filter(disk ->
            context.varve().snapshots().list(DiskAddress.parse(disk).diskOnly()).stream()
                .anyMatch(each -> each.name().equals(snapshot)));
  }

  private void openBackup(Destination from, String subject, String snapshot) throws IOException {
    String selector = snapshot.equals(FileOperations.NEWEST) ? null : snapshot;
    Repository repository = RepositoryAccess.open(context, from.name(), null);
    Manifest manifest;
    ReplicaReader reader;
    try {
      Backup backup = select(repository.list(), subject, selector);
      manifest = backup.manifest();
      reader = repository.reader(List.of(backup));
    } catch (RuntimeException e) {
      repository.close();
      throw e;
    }
    resources.add(reader::close);
    String prefix = from + "/";
    name = prefix + subject + "@" + Objects.requireNonNullElse(selector, manifest.snapshot());
    wholeVm = manifest.name().equals(subject);
    List<String> all = manifest.disks().stream().map(disk -> prefix + disk.name()).toList();
    Opener opener =
        disk -> {
          BackupExport export = new BackupExport(reader, disk.substring(prefix.length()));
          return new SnapshotWindow(export, export.size(), export);
        };
    add(all.contains(prefix + subject) ? prefix + subject : all.getFirst(), opener);
    addOthers(all, opener);
  }

  private static Backup select(BackupList list, String subject, @Nullable String selector) {
    List<Manifest> all = list.backups().stream().map(Backup::manifest).toList();
    boolean vm = all.stream().anyMatch(each -> each.name().equals(subject));
    boolean disk =
        all.stream()
            .flatMap(each -> each.disks().stream())
            .anyMatch(each -> each.name().equals(subject));
    return vm && (!disk || selector == null)
        ? list.select(subject, selector)
        : list.selectDisk(subject, selector);
  }

  private interface Opener {
    SnapshotWindow open(String disk) throws IOException;
  }

  private void add(String address, Opener opener) throws IOException {
    SnapshotWindow window = opener.open(address);
    resources.add(window);
    DiskReader reader = new DiskReader(window.size(), window::read);
    try {
      disks.add(new Disk(address, window, reader, PartitionTable.read(reader)));
    } finally {
      window.requireNoDamage();
    }
    warnings.addAll(disks.getLast().table.problems());
  }

  /// A disk that cannot be opened fails only the paths that are on it.
  private void addOthers(List<String> addresses, Opener opener) {
    if (choice.partition() != null || (choice.logicalVolume() != null && !wholeVm)) {
      return;
    }
    for (String address : addresses) {
      try {
        if (!address.contains("@")
            && disks.stream().noneMatch(each -> each.address.equals(address))) {
          add(address, opener);
        }
      } catch (CancelledException e) {
        throw e;
      } catch (IOException | VarveException e) {
        warnings.add("disk %s is left out: %s".formatted(address, Problems.of(e).detail()));
      }
    }
  }

  /// Throws if damaged data was read, which is then the cause of whatever else has failed.
  void requireNoDamage() {
    disks.forEach(disk -> disk.window.requireNoDamage());
  }

  @Override
  public void close() throws IOException {
    resources.close();
  }
}
