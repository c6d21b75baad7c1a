// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.protection.restore;

import io.varve.engine.BusyException;
import io.varve.engine.DiskAddress;
import io.varve.engine.ProblemCode;
import io.varve.engine.RefusedException;
import io.varve.engine.Snapshots;
import io.varve.engine.internal.access.machine.RegisteredVm;
import io.varve.engine.internal.access.machine.VmCatalog;
import io.varve.engine.internal.access.machine.VmConnector;
import io.varve.engine.internal.store.journal.Steps;
import io.varve.engine.internal.store.lifecycle.MirrorRow;
import io.varve.engine.internal.store.lifecycle.RestoreRow;
import io.varve.engine.internal.store.pool.Context;
import io.varve.engine.internal.store.pool.Fence;
import io.varve.engine.internal.store.pool.PoolDirectory;
import io.varve.engine.internal.store.pool.Problems;
import io.varve.engine.internal.store.pool.SetAside;
import io.varve.engine.internal.store.tree.Resolver;
import io.varve.engine.internal.vm.mirror.OriginalLayout;
import io.varve.engine.internal.vm.mirror.OriginalLayout.Entry;
import io.varve.engine.internal.vm.mirror.OriginalSpace;
import io.varve.engine.internal.vm.mirror.OriginalWriter;
import io.varve.engine.internal.vm.mirror.Placeholder;
import io.varve.engine.model.Consistency;
import io.varve.engine.recovery.PlannedRestores;
import io.varve.engine.recovery.Restores;
import io.varve.engine.recovery.Restores.Image.Action;
import io.varve.engine.replica.ReplicaReader;
import io.varve.engine.view.DiskPlacement;
import io.varve.engine.view.Mirrors;
import io.varve.engine.vm.NewVm;
import io.varve.engine.vm.VmBackup;
import io.varve.engine.vm.VmImages.Guard;
import io.varve.engine.vm.VmImages.Image;
import io.varve.image.words.ShellWord;
import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.Collection;
import java.util.HashMap;
import java.util.LinkedHashMap;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Optional;
import java.util.SequencedMap;
import java.util.Set;
import java.util.UUID;
import java.util.stream.Collectors;
import java.util.stream.Stream;

/// Restores a VM to the images that it has, or had, outside the pools (ADR 66).
///
/// 1. What the images contain now is saved, and the selected snapshot is verified.
/// 2. The row and the [Guard] are stored. Nothing of the VM has changed until here.
/// 3. The images, the firmware state and the definition are written.
/// 4. The row is marked as complete, and the guard is deleted.
abstract sealed class OriginalImages implements RestoreTarget
    permits MirroredImages, StreamedImages {
  static final String KEPT = Restores.Archive.SAVED_STATE;

  /// Holds the selected snapshot until the images are complete.
  static final String SOURCE_HOLDER = "unfinished restore";

  final Attempt attempt;
  final RestoreDependencies dependencies;
  final Context context;
  final Restores.Spec spec;
  final OriginalVm vm;
  final RestorePoint point;
  final RestoredDisks disks;
  final OriginalLayout layout;
  private final boolean definesDomain;

  /// The domain keeps all of its images, so only the mirrors are restored. The VM may be running.
  final boolean onlyMirrors;

  List<Action> actions = List.of();

  static OriginalImages of(Attempt attempt) throws IOException {
    OriginalVm vm = new OriginalVm(attempt);
    Restores.Archive archive = attempt.archive();
    if (vm.placement() != DiskPlacement.DIRECT || vm.isOwnSource()) {
      return new MirroredImages(attempt, vm);
    }
    if (archive == null) {
      throw new RefusedException(
          ProblemCode.VM_REFUSED,
          "VM '%s' is backed up directly, so it has no mirrors to restore a replica through"
              .formatted(attempt.spec().name()),
          "Restore a backup, or give it mirrors first: varve vm protect %s --no-direct"
              .formatted(attempt.spec().name()));
    }
    return new StreamedImages(attempt, vm, archive);
  }

  /// True if [#of] has chosen a target that holds its backup for an interrupted restore.
  static boolean holdsBackup(VmCatalog catalog, String vm, Restores.Transport transport) {
    return transport.archive() != null
        && Problems.guard(() -> catalog.placement(vm)) == DiskPlacement.DIRECT;
  }

  OriginalImages(Attempt attempt, OriginalVm vm) throws IOException {
    this.attempt = attempt;
    this.dependencies = attempt.dependencies().includingMirrors();
    this.context = attempt.context();
    this.spec = attempt.spec();
    this.vm = vm;
    this.point = vm.point();
    this.disks = new RestoredDisks(dependencies, spec, point);
    this.layout =
        new OriginalLayout(
            context, vm.describe(), point.disks().stream().map(this::describe).toList());
    // The allow-list would strip a working definition of its host devices.
    this.definesDomain =
        !vm.exists()
            || !layout.entries().stream().allMatch(Entry::attached)
            || (spec.keep().isEmpty() && vm.isEdited() && vm.isTrusted());
    this.onlyMirrors =
        !spec.keep().isEmpty()
            && !definesDomain
            && layout.entries().stream().allMatch(layout::isKept);
  }

  /// Begins the name of the saved state.
  String keptName() {
    return Objects.requireNonNullElse(spec.keepAs(), KEPT);
  }

  boolean vmExists() {
    return vm.isRegistered() || vm.exists();
  }

  private OriginalLayout.Disk describe(Restores.Disk disk) {
    // Another host has recorded the sources of the mirrors that a new one finds.
    MirrorRow mirror =
        vm.isOwnSource() && !vm.isRegistered() ? null : vm.mirror(disk.address(spec)).orElse(null);
    ReplicaReader reader = attempt.reader();
    return new OriginalLayout.Disk(
        disk.device().isEmpty() && mirror != null ? mirror.device() : disk.device(),
        disk.size(),
        mirror,
        () -> reader.open(disk.replica(), disk.snapshot()));
  }

  @Override
  public RestorePoint point() {
    return point;
  }

  @Override
  public String address() {
    return vm.address();
  }

  @Override
  public boolean definesDomain() {
    return definesDomain;
  }

  @Override
  public LostDomain lostDomain() throws IOException {
    return new LostDomain(
        vm.localDefinition(),
        dependencies.connector().catalog().paths().recordedFiles(spec.name()));
  }

  @Override
  public boolean coversAllDisks() {
    return true;
  }

  @Override
  public boolean suppliesOtherDisks() {
    return vm.exists();
  }

  @Override
  public boolean isOwnSource() {
    return vm.isOwnSource();
  }

  /// A disk that is not restored keeps its present source. Its stored one may back that by now.
  @Override
  public NewVm definition(NewVm stored) {
    Map<String, String> sources = new HashMap<>();
    layout.entries().forEach(each -> sources.put(each.disk().device(), each.image().source()));
    sources.remove(VmBackup.NO_DISK);
    List<String> excluded = new ArrayList<>(vm.exists() ? List.of() : stored.excluded());
    for (Image drive : vm.exists() ? vm.describe().stored() : List.<Image>of()) {
      if (!sources.containsKey(drive.device())) {
        Optional<Image> present =
            others().filter(each -> each.device().equals(drive.device())).findFirst();
        if (present.isPresent()) {
          sources.put(drive.device(), present.get().source());
        } else if (drive.writable()) {
          excluded.add(drive.device());
        }
      }
    }
    return stored.withSources(sources, excluded);
  }

  /// The drives of the present domain that are not restored.
  private Stream<Image> others() {
    return vm.describe().present().stream()
        .filter(drive ->
            layout.entries().stream()
                .noneMatch(
                    each -> each.attached() && each.image().device().equals(drive.device())));
  }

  @Override
  public List<Restores.Image> images() {
    List<Restores.Image> images = new ArrayList<>();
    for (Action action : actions) {
      Entry entry = layout.entries().get(images.size());
      images.add(
          new Restores.Image(entry.disk().device(), entry.path(), entry.image().format(), action));
    }
    images.removeIf(each -> Placeholder.is(each.device()));
    return images;
  }

  @Override
  public Map<Long, OriginalSpace> imageSpace() {
    return layout.space();
  }

  @Override
  public void check(Steps steps) throws IOException {
    if (steps.row().historyOnly()) {
      return;
    }
    PlannedRestores planned = spec.planned();
    for (Entry each : layout.entries()) {
      if (planned != null) {
        planned.addClaim(
            new PlannedRestores.Claim(spec.name(), each.file(), each.image().writable()));
      }
    }
    if (attempt.earlier() == null) {
      attempt.overlays().requireAbsent();
      if (!vm.isRegistered() && !vm.isOwnSource()) {
        new NewDisks(attempt, point).requireFreeNames(true);
      }
    }
    if (!spec.allowDamage()) {
      RestoreFetch.requireUndamaged(attempt.reader(), point);
    }
    if (vm.isRegistered() && copiesSnapshots()) {
      disks.check();
    }
    actions = inspect();
    if (onlyMirrors) {
      return;
    }
    if (!vm.images().enforcesGuards()) {
      attempt.warn(
          "libvirt lacks Varve's hook, so nothing prevents a start of VM '%s' on partly restored disks. See: varve doctor"
              .formatted(spec.name()));
    }
    if (!definesDomain && vm.isEdited()) {
      attempt.warn(
          "VM '%s' keeps its present definition; --trust-definition restores the one from the source"
              .formatted(spec.name()));
    }
    Set<String> stored =
        vm.describe().stored().stream().map(Image::device).collect(Collectors.toSet());
    layout.entries().forEach(each -> stored.remove(each.disk().device()));
    others()
        .filter(Image::writable)
        .forEach(drive ->
            attempt.warn(
                "disk %s (%s) is not restored, and %s"
                    .formatted(
                        drive.device(),
                        Objects.toString(drive.file(), "not a file"),
                        definesDomain && !stored.contains(drive.device())
                            ? "is detached"
                            : "stays as it is")));
  }

  private List<Action> inspect() throws IOException {
    if (!onlyMirrors && !spec.willStop()) {
      vm.requireOff();
    }
    return layout.inspect(begun(), attempt.earlier() != null);
  }

  private Optional<Guard> guard() throws IOException {
    return guard(dependencies, spec.name());
  }

  private static Optional<Guard> guard(RestoreDependencies dependencies, String name)
      throws IOException {
    RegisteredVm entry = dependencies.connector().catalog().find(name).orElse(null);
    return entry == null || entry.vmId() == null
        ? Optional.empty()
        : VmConnector.factory(entry.guestAddress()).images().guard(entry.vmId());
  }

  private List<Path> begun() throws IOException {
    return guard().map(Guard::files).orElse(List.of());
  }

  @Override
  public void register(String address) throws IOException {
    VmCatalog catalog = dependencies.connector().catalog();
    // Existing mirrors bring their VM's id and schedule with them.
    if (catalog.find(spec.name()).isEmpty() && !vm.isOwnSource()) {
      new RestoredIdentity(context, spec, point.vm()).reserveId();
    }
    catalog
        .publisher()
        .setMirrors(
            spec.name(),
            address,
            vm.describe().uuid(),
            Mirrors.Settings.initial(spec.pool(), vm.placement() == DiskPlacement.DIRECT));
    catalog.recordDisks(
        spec.name(), disks.targets().values().stream().map(DiskAddress::toString).toList());
  }

  /// The checks may be hours old.
  void requireUnchanged() throws IOException {
    if (!vm.isAsDescribed() || !inspect().equals(actions)) {
      throw new BusyException(
          ProblemCode.CONFLICT,
          "the disks of VM '%s' have changed since they were checked".formatted(spec.name()),
          "Repeat the command.");
    }
  }

  /// Stores some images as one state of the VM.
  interface Saver {
    /// @param images with the addresses of their mirrors
    void save(SequencedMap<Entry, DiskAddress> images, OriginalWriter.State state)
        throws IOException;
  }

  /// Saves the images that will be overwritten. Those that a guard has protected since an earlier
  /// attempt saved them are only partly restored copies.
  ///
  /// @return true if the VM's definition and firmware state were saved
  boolean save(Saver saver) throws IOException {
    List<Path> done = guard().filter(Guard::enforced).map(Guard::files).orElse(List.of());
    boolean kept = false;
    // The present definition names other files for the devices of detached images.
    for (boolean attached : List.of(true, false)) {
      SequencedMap<Entry, DiskAddress> images = new LinkedHashMap<>();
      for (int i = 0; i < actions.size(); i++) {
        Entry entry = layout.entries().get(i);
        if (actions.get(i) == Action.OVERWRITE
            && entry.attached() == attached
            && !done.contains(entry.file())) {
          images.put(entry, mirror(i));
        }
      }
      if (!images.isEmpty()) {
        saver.save(
            images,
            attached
                ? vm.state()
                : new OriginalWriter.State(null, null, List.of(), Consistency.CRASH));
        kept |= attached;
        List<Path> begun = begun();
        if (images.keySet().stream().anyMatch(each -> begun.contains(each.file()))) {
          attempt.warn(
              "that state is partly restored; the one from before the restore was saved by its"
                  + " first attempt. See: varve vm show "
                  + spec.name());
        }
      }
    }
    return kept;
  }

  static String devices(Collection<Entry> entries) {
    return entries.stream().map(each -> each.image().device()).collect(Collectors.joining(", "));
  }

  /// The mirror of the disk at this position.
  DiskAddress mirror(int index) {
    return point.disks().get(index).address(spec);
  }

  /// The mirrors by the devices that the domain has after the restore.
  SequencedMap<String, DiskAddress> mirrorsByDevice() {
    SequencedMap<String, DiskAddress> byDevice = new LinkedHashMap<>();
    for (Entry each : layout.entries()) {
      byDevice.put(
          definesDomain ? each.disk().device() : each.image().device(), mirror(byDevice.size()));
    }
    return byDevice;
  }

  void forbidStart(UUID id) throws IOException {
    Set<Path> inPlace = new LinkedHashSet<>(begun());
    for (int i = 0; i < actions.size(); i++) {
      Path file = layout.entries().get(i).file();
      if (actions.get(i) == Action.OVERWRITE
          || (actions.get(i) == Action.REPLACE && !Files.isRegularFile(file))) {
        inPlace.add(file);
      }
    }
    vm.images().forbidStart(id, spec.name(), vm.describe().uuid(), List.copyOf(inPlace));
    context.step("restore", "guarded");
    vm.requireOff();
  }

  /// Whatever happens later, the guest must not continue with its former memory.
  void prepareDomain(boolean kept) throws IOException {
    if (!vm.exists()) {
      return;
    }
    if (definesDomain && !kept) {
      PoolDirectory poolDir = attempt.overlays().poolDir();
      Path aside = new SetAside(poolDir).unused(spec.name() + ".xml");
      String definition = Objects.requireNonNull(vm.state().definition());
      Fence.current(poolDir).write(aside, definition.getBytes(StandardCharsets.UTF_8));
      attempt.warn("the former definition is kept as " + aside);
    }
    if (vm.isSavedToFile()) {
      attempt.warn(
          "VM '%s' was saved to a file, which no longer matches its disks. Do not restore that file"
              .formatted(spec.name()));
    }
    vm.images()
        .setMemoryAside()
        .ifPresent(file -> attempt.warn("the memory of the managed save is kept as " + file));
    List<String> standalone = new ArrayList<>();
    for (int i = 0; i < actions.size(); i++) {
      Entry entry = layout.entries().get(i);
      if (entry.attached()
          && (actions.get(i) == Action.CREATE || actions.get(i) == Action.REPLACE)) {
        standalone.add(entry.image().device());
      }
    }
    vm.images().dropBackingFiles(standalone);
  }

  void restoreDomain(Steps steps, boolean kept) throws IOException {
    context.step("restore", "firmware");
    if (!vm.exists()) {
      VmCatalog catalog = dependencies.connector().catalog();
      // The snapshot may be from before the domain got another UUID.
      catalog
          .publisher()
          .setMirrors(
              spec.name(),
              vm.address(),
              vm.describe().uuid(),
              Objects.requireNonNull(catalog.require(spec.name()).mirrors()));
    }
    ReplacedVm domain = new ReplacedVm(dependencies, attempt.overlays());
    StoredMachine machine = steps.machine();
    domain.installFirmware(machine == null ? List.of() : machine.files(), kept);
    context.step("restore", "define");
    if (definesDomain) {
      steps.define(layout.entries().stream().map(Entry::path).toList());
    } else {
      domain.renewGenerationId();
    }
    if (!vm.exists()) {
      steps.restoreAutostart();
    }
    domain.recordFiles();
  }

  @Override
  public void finish(RestoreRow row) throws IOException {
    context.step("restore", "unguard");
    release(dependencies, row);
  }

  /// Deletes the guard, and ends the holds on the snapshots that were being written.
  private static void release(RestoreDependencies dependencies, RestoreRow row) throws IOException {
    RegisteredVm entry = dependencies.connector().catalog().find(row.vm()).orElse(null);
    if (entry != null && entry.vmId() != null) {
      VmConnector.factory(entry.guestAddress()).images().allowStart(entry.vmId());
    }
    Snapshots snapshots = dependencies.services().snapshots();
    for (String disk : row.disks()) {
      if (new Resolver(dependencies.context()).idOf(disk).isPresent()) {
        snapshots.holds(DiskAddress.parseDisk(disk)).stream()
            .filter(each -> each.holder().equals(SOURCE_HOLDER))
            .forEach(each -> snapshots.release(DiskAddress.parse(each.snapshot())));
      }
    }
  }

  /// Refuses once the images may be partly written: nothing else would keep the VM from starting.
  static void abort(RestoreDependencies dependencies, RestoreRow row) throws IOException {
    Optional<Guard> guard = guard(dependencies, row.vm());
    if (guard.isPresent() && !row.historyOnly()) {
      throw new RefusedException(
          ProblemCode.CONFLICT,
          "the images of VM '%s' may be partly restored".formatted(row.vm()),
          "Continue: varve vm restore --resume %s. Or choose another snapshot, such as the former state, whose name starts with %s and which 'varve vm show %1$s' lists: varve vm revert %1$s@NAME. To keep the images as they are, first run: rm %s"
              .formatted(row.vm(), KEPT, ShellWord.of(guard.get().record().toString())));
    }
    release(dependencies, row);
  }
}
