// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.access.machine;

import io.varve.engine.file.AtomicFile;
import io.varve.engine.internal.store.journal.Args;
import io.varve.engine.internal.store.pool.Context;
import io.varve.engine.internal.store.tree.ResolvedDisk;
import io.varve.engine.vm.VmFile;
import java.io.IOException;
import java.nio.file.DirectoryStream;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.List;
import java.util.Objects;
import java.util.Optional;
import java.util.UUID;
import org.jspecify.annotations.Nullable;

/// The connections of deleted VMs, as the files `vms/.deleted-ID` of the home. They have what a
/// pool must not be trusted with: the VM's address, and the paths of its firmware files.
public final class DeletedVms {
  private static final String PREFIX = ".deleted-";
  private static final String PLACE = "place-";

  private final Context context;
  private final VmCatalog catalog;
  private final VmConnections connections;
  private final Path folder;

  /// @param vm as it was registered, with its recorded disks
  /// @param expendable see [io.varve.engine.view.VmTrash.Deleted]
  /// @param saved a snapshot has its definition and firmware as of the delete
  /// @param files its UEFI variables and TPM state
  /// @param created see [VmPaths#createdFiles]
  public record Entry(
      UUID id,
      RegisteredVm vm,
      long untilMillis,
      boolean expendable,
      boolean saved,
      List<VmFile> files,
      List<VmFile> created) {}

  public DeletedVms(Context context) {
    this.context = context;
    this.catalog = new VmCatalog(context);
    this.connections = new VmConnections(context);
    this.folder = context.config().home().resolve("vms");
  }

  /// Records a VM whose disks are about to be deleted.
  public void add(
      RegisteredVm vm,
      List<ResolvedDisk> disks,
      long untilMillis,
      boolean expendable,
      boolean saved)
      throws IOException {
    UUID id = Objects.requireNonNull(vm.vmId());
    VmConnection connection =
        VmConnection.named(vm.name())
            .withAddress(vm.guestAddress(), vm.id())
            .withRows(id, List.of())
            .withDisks(
                disks.stream().map(it -> new RecordedDisk(it.address(), it.disk().id())).toList());
    List<VmFile> files = catalog.paths().recordedFiles(vm.name());
    List<Path> created = catalog.paths().createdFiles(vm.name());
    Args args =
        Args.decode(connection.encode())
            .with("name", vm.name())
            .with("until", untilMillis)
            .with("expendable", expendable)
            .with("saved", saved)
            .withList(
                "created",
                files.stream()
                    .filter(it -> created.contains(it.file()))
                    .map(VmFile::name)
                    .toList());
    files.forEach(file -> args.with(PLACE + file.name(), file.file()));
    AtomicFile.of(folder.resolve(PREFIX + id)).write(args.encode());
  }

  /// Those whose grace period ends first come first.
  public List<Entry> all() throws IOException {
    List<Entry> all = new ArrayList<>();
    if (Files.isDirectory(folder)) {
      try (DirectoryStream<Path> files =
          Files.newDirectoryStream(folder, PREFIX + "?".repeat(36))) {
        for (Path file : files) {
          try {
            all.add(decode(VmConnections.readOrEmpty(file)));
          } catch (IllegalArgumentException | IllegalStateException _) {
            context.config().progress().warning("the record of a deleted VM is damaged: " + file);
          }
        }
      }
    }
    all.sort(Comparator.comparingLong(Entry::untilMillis));
    return all;
  }

  public Optional<Entry> find(@Nullable UUID id) throws IOException {
    return all().stream().filter(each -> each.id.equals(id)).findFirst();
  }

  /// The record of a delete that stopped after its first disk. A VM that was restored after its
  /// delete has the same id, and other disks.
  ///
  /// @param disks the disks that the VM still has
  public Optional<Entry> interrupted(RegisteredVm vm, List<ResolvedDisk> disks) throws IOException {
    return find(vm.vmId())
        .filter(entry -> {
          List<RecordedDisk> all = entry.vm().recordedDisks();
          List<@Nullable UUID> ids = all.stream().<@Nullable UUID>map(RecordedDisk::id).toList();
          return !all.stream().allMatch(this::exists)
              && disks.stream().allMatch(disk -> ids.contains(disk.disk().id()));
        });
  }

  /// False if the disk is deleted.
  public boolean exists(RecordedDisk disk) {
    return context.read(tx -> Optional.ofNullable(disk.id()).flatMap(tx::disk)).isPresent();
  }

  private static Entry decode(Args args) {
    VmConnection vm = VmConnection.decode(args.text("name"), args);
    List<RecordedDisk> disks = Objects.requireNonNullElse(vm.disks(), List.of());
    List<VmFile> files =
        args.keys().stream()
            .filter(key -> key.startsWith(PLACE))
            .map(key -> new VmFile(key.substring(PLACE.length()), Path.of(args.text(key))))
            .toList();
    return new Entry(
        args.id("id"),
        new RegisteredVm(vm.name(), args.text("address"), vm.identity(), vm.id(), () -> disks),
        args.number("until"),
        args.flag("expendable"),
        args.flag("saved"),
        files,
        files.stream().filter(file -> args.list("created").contains(file.name())).toList());
  }

  /// Registers the VM again, with its id.
  public void connect(Entry entry, List<RecordedDisk> disks) throws IOException {
    String name = entry.vm.name();
    connections.create(
        VmConnection.named(name)
            .withAddress(entry.vm.address(), entry.vm.id())
            .withRows(entry.id, List.of())
            .withDisks(disks));
    connections.deletePaths(name);
    if (!entry.created.isEmpty()) {
      catalog.paths().expect(name, entry.created);
      catalog.paths().clearExpected(name);
    }
    catalog.paths().recordFiles(name, entry.files);
    catalog.recordDisks(name, disks.stream().map(RecordedDisk::address).toList());
    remove(entry.id);
  }

  public void remove(UUID id) throws IOException {
    AtomicFile.of(folder.resolve(PREFIX + id)).delete();
  }
}
