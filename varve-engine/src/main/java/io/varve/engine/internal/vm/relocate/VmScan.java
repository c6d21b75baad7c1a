// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.vm.relocate;

import io.varve.engine.InvalidRequestException;
import io.varve.engine.ProblemCode;
import io.varve.engine.RefusedException;
import io.varve.engine.catalog.SnapshotRow;
import io.varve.engine.internal.access.guard.NextStartGuard;
import io.varve.engine.internal.access.machine.PendingDevices;
import io.varve.engine.internal.access.machine.VmSession;
import io.varve.engine.internal.store.journal.Journal;
import io.varve.engine.internal.store.pool.Context;
import io.varve.engine.internal.store.pool.FreeSpaceGuard;
import io.varve.engine.internal.store.pool.LayerFiles;
import io.varve.engine.internal.store.pool.Overlays;
import io.varve.engine.internal.store.pool.Ownership;
import io.varve.engine.internal.store.pool.PoolDirectory;
import io.varve.engine.internal.store.tree.OwnFiles;
import io.varve.engine.internal.store.tree.Policy;
import io.varve.engine.internal.store.tree.ResolvedDisk;
import io.varve.engine.model.ExcludedDisk;
import io.varve.engine.model.Relocation;
import io.varve.engine.model.VmAdoptSpec;
import io.varve.engine.policy.Verb;
import io.varve.engine.text.Names;
import io.varve.engine.view.Mirrors;
import io.varve.engine.vm.DiskReference;
import io.varve.engine.vm.NewLayer;
import io.varve.engine.vm.NonFileDisk;
import io.varve.engine.vm.ServedDisk;
import io.varve.engine.vm.SwitchOrder;
import io.varve.engine.vm.VmDisk;
import io.varve.engine.vm.VmException;
import io.varve.engine.vm.VmState;
import io.varve.engine.vm.VmStorage;
import io.varve.image.BackingReference;
import io.varve.image.qcow2.Qcow2Create;
import io.varve.image.qcow2.Qcow2CreateOptions;
import io.varve.image.qcow2.Qcow2Layer;
import io.varve.image.storage.FileKey;
import io.varve.image.storage.FileStorage;
import io.varve.image.storage.LockMode;
import io.varve.image.storage.internal.Directories;
import java.io.Closeable;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.HashSet;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Set;
import java.util.UUID;
import java.util.stream.Collectors;
import org.jspecify.annotations.Nullable;

/// Plans the adoption of a VM, and changes nothing. Until it is closed, it keeps the VM's files
/// open so that they stay as planned.
public final class VmScan implements Closeable {
  /// A device that is adopted.
  record Item(VmDiskPlan plan, SourceTree tree, long copyBytes, @Nullable StoredBase base) {}

  private final Context context;

  /// Null if the pool does not exist yet.
  private final @Nullable PoolDirectory poolDir;

  private final Path folder;
  private final String pool;
  private final VmAdoptSpec spec;
  private final List<SourceTree> trees = new ArrayList<>();
  private final List<Item> items = new ArrayList<>();
  private final List<ExcludedDisk> excluded = new ArrayList<>();
  private final List<String> notes = new ArrayList<>();
  private final Map<String, List<String>> snapshotNames = new LinkedHashMap<>();
  private final List<SourceTree> preallocated = new ArrayList<>();
  private final List<ForeignMemory> memories = new ArrayList<>();
  private boolean running;
  private long instant;
  private Set<String> reserved = Set.of();
  private Set<String> marked = Set.of();
  private Set<String> replaced = Set.of();
  private List<String> alsoExcluded = List.of();

  public VmScan(Context context, PoolDirectory poolDir, VmAdoptSpec spec) {
    this.context = context;
    this.poolDir = poolDir;
    this.folder = poolDir.folder();
    this.pool = poolDir.row().name();
    this.spec = spec;
  }

  /// For a pool that would be created in the existing directory `parent`.
  VmScan(Context context, Path parent, VmAdoptSpec spec) {
    this.context = context;
    this.poolDir = null;
    this.folder = parent;
    this.pool = spec.pool();
    this.spec = spec;
  }

  /// For a VM with direct backups. Call it before [#scan].
  ///
  /// @param records the addresses that will be free
  /// @param devices those that its backups exclude
  void replace(Set<String> records, List<String> devices) {
    replaced = records;
    alsoExcluded = devices;
  }

  void note(List<String> added) {
    notes.addAll(added);
  }

  List<ExcludedDisk> excluded() {
    return excluded;
  }

  /// @param former the names of the snapshots that the VM has on disks that it has lost
  /// @throws RefusedException if the VM cannot be adopted
  public void scan(VmSession session, Set<String> former) throws IOException {
    VmStorage storage = Handover.storageOf(session);
    running = session.vm().state() != VmState.OFF;
    List<VmStorage.Drive> drives = storage.drives();
    requireDevices(session, drives);
    marked = session.vm().describe().noSnapshot();
    ForeignSnapshots foreign = new ForeignSnapshots(storage.snapshots());
    Map<Path, String> readers = new LinkedHashMap<>();
    storage.filesOfOtherVms().forEach((file, vm) -> readers.put(file, "VM '" + vm + "'"));
    for (VmStorage.Drive drive : drives) {
      if (isWanted(drive)) {
        trees.add(new SourceTree(context, drive));
        trees.getLast().open(foreign.all(), running);
      }
    }
    addOtherDevices(session);
    excluded.replaceAll(
        disk -> marked.contains(disk.device()) ? disk.withKind(ExcludedDisk.Kind.MARKED) : disk);
    if (snapshotNames.isEmpty() && trees.isEmpty()) {
      throw nothingToAdopt(session.name());
    }
    instant = context.now();
    // If it has no other disk, `@adopted` becomes a snapshot of the VM.
    reserved = snapshotNames.isEmpty() ? former : Set.of();
    for (SourceTree tree : trees) {
      plan(session.name(), tree, foreign, shared(tree, drives, readers), drives);
    }
    for (Item item : items) {
      if (item.plan().mirrored()) {
        Handover.requireCopyable(session, item.plan().device());
      }
    }
    if (!trees.isEmpty()) {
      NextStartGuard.requireNotSavedToFile(session);
    }
    for (VmStorage.Snapshot record : foreign.all()) {
      ForeignMemory.of(record, foreign, items, storage).ifPresent(memories::add);
    }
    notes.addAll(
        foreign.notes(snapshotNames, memories.stream().map(ForeignMemory::record).toList()));
    requirePossible();
  }

  private void requireDevices(VmSession session, List<VmStorage.Drive> drives) {
    List<String> devices = drives.stream().map(drive -> drive.disk().device()).toList();
    for (String device : spec.exclude()) {
      if (!devices.contains(device)) {
        throw new InvalidRequestException(
            ProblemCode.INVALID_REQUEST,
            "VM '%s' has no device '%s' with a file".formatted(session.name(), device),
            "Name one of: " + String.join(", ", devices));
      }
    }
  }

  private boolean isWanted(VmStorage.Drive drive) throws IOException {
    VmDisk disk = drive.disk();
    ResolvedDisk found = new OwnFiles(context).disk(disk.file());
    if (found != null) {
      List<SnapshotRow> rows = context.read(tx -> tx.snapshots(found.disk().id()));
      snapshotNames.put(disk.device(), rows.stream().map(SnapshotRow::name).toList());
      notes.add("%s is already disk %s".formatted(disk.device(), found.address()));
      return false;
    }
    String obstacle = drive.obstacle();
    if (spec.exclude().contains(disk.device()) || alsoExcluded.contains(disk.device())) {
      obstacle = "excluded";
    } else if (obstacle == null && marked.contains(disk.device())) {
      obstacle = "marked snapshot='no'";
    } else if (obstacle == null && drive.encrypted()) {
      throw SourceTree.encrypted(drive);
    } else if (obstacle == null && !SourceTree.isSupported(drive.format())) {
      obstacle = "format " + drive.format();
    }
    if (obstacle != null) {
      excluded.add(new ExcludedDisk(disk.device(), obstacle + ": " + disk.file(), disk.writable()));
    }
    return obstacle == null;
  }

  private void addOtherDevices(VmSession session) throws VmException {
    for (NonFileDisk disk : session.vm().nonFileDisks()) {
      excluded.add(disk.excluded());
    }
    for (ServedDisk disk : session.vm().served()) {
      excluded.add(new ExcludedDisk(disk.device(), disk.source(), disk.writable()));
    }
    Set<String> attached = new HashSet<>();
    session.vm().disks().forEach(disk -> attached.add(disk.device()));
    session.vm().served().forEach(disk -> attached.add(disk.device()));
    excluded.addAll(PendingDevices.of(session.vm().describe(), attached));
    for (DiskReference reference : session.vm().references()) {
      VmDisk disk = reference.disk();
      if (attached.add(disk.device())) {
        String source = "attached only at the next start: " + disk.file();
        excluded.add(new ExcludedDisk(disk.device(), source, disk.writable(), false));
      }
    }
  }

  private RefusedException nothingToAdopt(String vm) {
    String devices = excluded.stream().map(ExcludedDisk::label).collect(Collectors.joining(", "));
    return new RefusedException(
        ProblemCode.IMPORT_REFUSED,
        "VM '%s' has no disk that can be adopted%s"
            .formatted(vm, devices.isEmpty() ? "" : ": " + devices),
        marked.isEmpty()
            ? "Varve adopts writable qcow2 and raw disks on local files and block devices. For"
                + " other images, see 'varve disk import --help'."
            : "Remove snapshot='no' from a disk with virsh edit.");
  }

  /// The files of a device that other VMs, other devices or other overlays read.
  private Map<FileKey, String> shared(
      SourceTree tree, List<VmStorage.Drive> drives, Map<Path, String> vms) throws IOException {
    Map<Path, String> readers = new LinkedHashMap<>(vms);
    for (VmStorage.Drive drive : drives) {
      if (!drive.equals(tree.drive())) {
        readers.put(drive.disk().file(), "device " + drive.disk().device());
      }
    }
    List<Path> files = tree.images().stream().map(SourceImage::file).toList();
    Set<FileKey> keys = new HashSet<>();
    for (Path file : files) {
      keys.add(FileKey.of(file));
    }
    AdoptNeighbours neighbours = new AdoptNeighbours(keys);
    Map<FileKey, String> shared = neighbours.readers(files, readers);
    notes.addAll(neighbours.unreadableNotes());
    return shared;
  }

  private void plan(
      String vm,
      SourceTree tree,
      ForeignSnapshots foreign,
      Map<FileKey, String> shared,
      List<VmStorage.Drive> drives)
      throws IOException {
    VmDiskPlanner planner = new VmDiskPlanner(context, tree, foreign, instant, reserved);
    planner.keep(folder, spec.copy(), shared);
    StoredBase base = reuse(planner, tree);
    String device = tree.drive().disk().device();
    VmStorage.Drive first =
        drives.stream().filter(drive -> drive.obstacle() == null).findFirst().orElseThrow();
    String name = first.equals(tree.drive()) ? vm : Names.withSuffix(vm, "-" + device);
    // A disk that this VM or a former namesake had on the device keeps its name.
    for (int i = 1; isTaken(name); i++) {
      name = Names.withSuffix(vm, "-" + device + (i == 1 ? "" : "-" + i));
    }
    VmDiskPlan plan = planner.plan(vm, name, running);
    long bytes = 0;
    for (Map.Entry<SourceImage, String> kept : planner.kept().entrySet()) {
      SourceImage image = kept.getKey();
      bytes += Files.isRegularFile(image.file()) ? image.storage().allocatedBytes() : image.size();
      if (!planner.backsLayer(image)) {
        notes.add(
            "%s is copied and stays in place, because %s".formatted(image.file(), kept.getValue()));
      }
    }
    if (plan.mirrored() && !tree.top().internalSnapshots().isEmpty()) {
      // The block copy cannot leave out what the snapshots already have.
      bytes += Math.min(tree.top().size(), tree.top().storage().allocatedBytes());
    }
    Qcow2Layer top = tree.top().qcow2();
    if (!running
        && top != null
        && tree.top().needsConversion() != null
        && !top.bitmaps().list().isEmpty()) {
      notes.add("%s loses its dirty bitmaps: take a full backup next".formatted(device));
    }
    if (plan.mirrored() && top != null && MappedHoles.areMany(top)) {
      preallocated.add(tree);
      notes.add(
          "%s is preallocated, so it first gets an overlay beside it, and becomes a snapshot"
              .formatted(tree.top().file()));
    }
    items.add(new Item(plan, tree, bytes, base));
    snapshotNames.put(device, plan.layers().stream().map(VmDiskPlan.Frozen::snapshot).toList());
  }

  /// A reflink shares the data too, and ties no disk to another.
  private @Nullable StoredBase reuse(VmDiskPlanner planner, SourceTree tree) throws IOException {
    SourceImage lowest = tree.images().getFirst();
    if (poolDir == null
        || spec.copy()
        || lowest.equals(tree.top())
        || (LayerTransfer.isOnFileSystemOf(lowest.file(), folder)
            && FreeSpaceGuard.in(context, folder).shares())) {
      return null;
    }
    StoredBase base = planner.reuse(poolDir, !spec.dryRun());
    if (base != null) {
      notes.add(
          "%s stays in place; the pool already has it as %s"
              .formatted(base.image().file(), base.address()));
    }
    return base;
  }

  /// Call it under the locks of [#families].
  void requireBases(Journal journal) throws IOException {
    for (Item item : items) {
      StoredBase base = item.base;
      if (base != null) {
        journal.recover(Objects.requireNonNull(poolDir), base.layer().family());
        base.requireUnchanged(context);
      }
    }
  }

  private boolean isTaken(String name) {
    PoolDirectory target = poolDir;
    return target != null
        && !replaced.contains(pool + "/" + name)
        && context.read(tx -> tx.disk(target.row().id(), name)).isPresent();
  }

  private void requirePossible() {
    if (poolDir != null) {
      Policy.require(context, poolDir, Verb.STORAGE_SNAPSHOT);
    }
    FreeSpaceGuard.requireForLayer(context, folder);
    long bytes =
        items.stream().mapToLong(Item::copyBytes).sum()
            + memories.stream().mapToLong(ForeignMemory::bytes).sum();
    FreeSpaceGuard.in(context, folder).require("the adoption", bytes);
  }

  List<Item> items() {
    return items;
  }

  List<ForeignMemory> memories() {
    return memories;
  }

  boolean isRunning() {
    return running;
  }

  /// The families to lock.
  public List<UUID> families() {
    return items.stream().map(item -> item.plan.family()).distinct().sorted().toList();
  }

  /// True if a block copy would fill the holes of a file; see [#freezePreallocated].
  boolean hasPreallocated() {
    return !preallocated.isEmpty();
  }

  /// Switches the running VM to an empty overlay of each such file, which makes this plan outdated.
  /// The VM is complete before and after the switch, so there is nothing to recover.
  void freezePreallocated(VmSession session) throws IOException {
    List<NewLayer> overlays = new ArrayList<>();
    for (SourceTree tree : preallocated) {
      SourceImage top = tree.top();
      UUID id = context.newId();
      Path file = top.file().resolveSibling("varve-overlay-" + id + PoolDirectory.SUFFIX);
      try (FileStorage storage = FileStorage.createPrivate(file, LockMode.WRITER)) {
        Ownership.of(top.file()).giveTo(file);
        BackingReference backing = Overlays.reference(top.file().toString());
        Qcow2Create.create(storage, Qcow2CreateOptions.ofSize(top.size()).withBacking(backing));
        storage.flush();
      }
      Directories.flush(LayerFiles.folderOf(file));
      overlays.add(new NewLayer(tree.drive().disk(), file, id));
    }
    session.vm().switchTo(overlays, new SwitchOrder(false, null, null));
  }

  public Relocation report(String vm, boolean done) {
    List<Relocation.Disk> disks = new ArrayList<>();
    for (Item item : items) {
      VmDiskPlan plan = item.plan;
      disks.add(
          new Relocation.Disk(
              plan.device(),
              plan.source().toString(),
              pool + "/" + plan.name(),
              plan.layers().stream().map(VmDiskPlan.Frozen::snapshot).toList(),
              item.copyBytes,
              plan.mirrored()));
    }
    List<ExcludedDisk> leftOut =
        excluded.stream()
            .map(disk ->
                alsoExcluded.contains(disk.device())
                    ? new ExcludedDisk(disk.device(), Mirrors.EXCLUDED, disk.writable())
                    : disk)
            .toList();
    return new Relocation(vm, done, disks, leftOut, notes.stream().distinct().toList());
  }

  @Override
  public void close() throws IOException {
    for (SourceTree tree : trees) {
      tree.close();
    }
  }
}
