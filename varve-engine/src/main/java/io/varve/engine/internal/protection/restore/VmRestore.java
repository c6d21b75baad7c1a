// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.protection.restore;

import io.varve.engine.DiskAddress;
import io.varve.engine.DiskData;
import io.varve.engine.DiskSession;
import io.varve.engine.NotFoundException;
import io.varve.engine.ProblemCode;
import io.varve.engine.RefusedException;
import io.varve.engine.VarveException;
import io.varve.engine.internal.access.machine.VmConnector;
import io.varve.engine.internal.access.machine.VmSession;
import io.varve.engine.internal.disk.space.RangeSet;
import io.varve.engine.internal.protection.restore.live.DiskErrorWatch;
import io.varve.engine.internal.protection.restore.live.OverlaySwitch;
import io.varve.engine.internal.protection.restore.live.RestoreOverlays;
import io.varve.engine.internal.protection.restore.live.SourceHold;
import io.varve.engine.internal.protection.schedule.EngineServices;
import io.varve.engine.internal.store.lifecycle.RestoreRow;
import io.varve.engine.internal.store.lifecycle.RestoreRow.Target;
import io.varve.engine.internal.store.metadata.ClusterRow;
import io.varve.engine.internal.store.pool.Context;
import io.varve.engine.internal.store.pool.Fence;
import io.varve.engine.internal.store.pool.PoolDirectory;
import io.varve.engine.internal.store.pool.Problems;
import io.varve.engine.internal.store.pool.Waits;
import io.varve.engine.internal.store.tree.Policy;
import io.varve.engine.model.VmCloneChange;
import io.varve.engine.policy.Verb;
import io.varve.engine.recovery.Restores;
import io.varve.engine.recovery.Restores.Mode;
import io.varve.engine.replica.Namesakes;
import io.varve.engine.replica.ReplicaInventory;
import io.varve.engine.replica.ReplicaReader;
import io.varve.engine.vm.NewLayer;
import io.varve.engine.vm.NewVm;
import io.varve.engine.vm.RunningVm;
import io.varve.engine.vm.VmDisk;
import io.varve.engine.vm.VmException;
import io.varve.engine.vm.VmFactory;
import io.varve.engine.vm.VmGoneException;
import java.io.Closeable;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.EnumSet;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Optional;
import java.util.Set;
import java.util.UUID;
import java.util.function.IntFunction;
import java.util.stream.Collectors;
import org.jspecify.annotations.Nullable;

/// One attempt to restore a VM into a [RestoreTarget], under the restore's lock.
///
/// Every step checks the current state, so an interrupted restore is simply run again. The files
/// that the domain names show how far it got:
///
/// | Domain | Left to do |
/// |---|---|
/// | none | copy the disks, and define it; a live restore first defines it on [RestoreOverlays] |
/// | on overlays | serve the replica, copy the disks, and run the [OverlaySwitch] |
/// | on the disks | register it, and copy the remaining snapshots |
final class VmRestore implements OverlaySwitch.Host {
  private static final Duration RETRY = Duration.ofSeconds(1);
  private static final int VM_ATTEMPTS = 5;

  /// A live restore outlasts these, because its guest depends on it.
  private static final Set<ProblemCode> TRANSIENT =
      EnumSet.of(
          ProblemCode.IO_ERROR, ProblemCode.NO_SPACE, ProblemCode.BUSY, ProblemCode.DAMAGED_STREAM);

  private final EngineServices services;
  private final DiskData data;
  private final Context context;
  private final Restores.Spec spec;
  private final Restores.Transport transport;
  private final Fence fence;
  private final PoolDirectory poolDir;
  private final RestoreOverlays overlays;
  private final ReplicaReader reader;
  private final boolean resumed;
  private final RestorePoint point;
  private final @Nullable StoredMachine machine;
  private final String address;
  private final ReplicaInventory inventory;
  private final RestoreLosses losses;
  private final RestoreTarget target;
  private RestoreRow row;
  private boolean recorded;
  private Map<UUID, DiskAddress> copies = Map.of();

  /// Reads the replica's inventory and the VM's small files.
  VmRestore(
      RestoreDependencies dependencies,
      Restores.Spec requested,
      Restores.Transport transport,
      Fence fence,
      ReplicaReader reader)
      throws IOException {
    this.services = dependencies.services();
    this.data = dependencies.data();
    this.context = dependencies.context();
    this.transport = transport;
    this.fence = fence;
    this.poolDir = fence.poolDir();
    this.overlays = new RestoreOverlays(poolDir, requested.name());
    this.reader = reader;
    this.inventory = reader.list();
    this.losses = new RestoreLosses(context.config().progress());
    Optional<RestoreRow> earlier =
        context.read(tx -> RestoreRow.ROWS.in(tx, poolDir.row().id()).get(requested.name()));
    this.recorded = earlier.isPresent();
    ChosenTarget chosen =
        ChosenTarget.of(
            new RestoreTarget.Attempt(
                dependencies,
                requested,
                overlays,
                reader,
                inventory,
                earlier.orElse(null),
                transport.archive()));
    this.target = chosen.target();
    this.spec = chosen.spec();
    this.point = target.point();
    // A restore to the original images cannot be discarded, but another one can supersede it.
    earlier =
        earlier.filter(begun ->
            begun.target() != Target.ORIGINAL_IMAGES
                || (begun.snapshot().equals(point.disks().getFirst().snapshot())
                    && begun.disks().equals(diskNames(begun.target()))));
    this.resumed = earlier.isPresent();
    this.machine =
        spec.mode() == Mode.DISKS_ONLY && !overlays.exist()
            ? null
            : StoredMachine.read(
                reader, inventory, point.state(), spec, fence, losses, target.lostDomain());
    String identity = machine == null ? null : machine.identity();
    String domain = identity == null ? null : RestoredDomain.summarize(spec, identity).name();
    Target stage =
        earlier
            .map(RestoreRow::target)
            .orElse(Objects.requireNonNullElse(target.firstStage(), Target.EXISTING_VM));
    this.row =
        new RestoreRow(
            spec.name(),
            point.disks().getFirst().snapshot(),
            diskNames(stage),
            earlier.filter(RestoreRow::pausedGuest).isPresent(),
            earlier.map(RestoreRow::domain).orElse(domain == null ? spec.name() : domain),
            earlier.filter(RestoreRow::historyOnly).isPresent(),
            stage);
    if (earlier.isPresent() && earlier.get().disks().size() != row.disks().size()) {
      throw new RefusedException(
          ProblemCode.CONFLICT,
          "the unfinished restore of '%s' began with other disks".formatted(spec.name()),
          "Repeat its --exclude options, or discard it: varve vm restore --abort " + spec.name());
    }
    this.address =
        Objects.requireNonNullElse(target.address(), RestoredDomain.address(spec, row.domain()));
  }

  private List<String> diskNames(Target stage) {
    return point.disks().stream()
        .map(disk -> stage == Target.NEW_DISKS ? disk.name() : disk.address(spec).toString())
        .toList();
  }

  /// Refuses what cannot succeed, before anything is changed.
  Restores.Plan plan() throws IOException {
    Policy.require(context, poolDir, Verb.STORAGE_SNAPSHOT);
    if (machine == null && spec.mode() != Mode.DISKS_ONLY && target.definesDomain()) {
      throw new RefusedException(
          ProblemCode.VM_REFUSED,
          "the copy of %s@%s has no libvirt definition".formatted(spec.vm(), point.name()),
          switch (spec.target()) {
            case EXISTING_DISKS ->
                "Name an older snapshot, or define the domain first: varve vm define "
                    + spec.name();
            case FAILBACK -> "Add --disks-only, which leaves the definition on this host as it is.";
            case NEW_DISKS, ORIGINAL_IMAGES ->
                "Restore its disks with --disks-only, and create the VM yourself.";
          });
    }
    target.check(new SharedSteps(null, false));
    if (!resumed) {
      new CompletenessCheck(context, reader, inventory, spec, point, machine, target).run();
    }
    if (spec.mode() == Mode.LIVE) {
      overlays.requireUsableSocket();
      requireUndamaged();
    }
    for (Restores.Disk disk : point.disks()) {
      inventory
          .disk(disk.replica())
          .orElseThrow()
          .unreadable()
          .forEach(name -> losses.lost(disk.replica() + "@" + name));
    }
    point.warnings().forEach(context.config().progress()::warning);
    if (!resumed && spec.vmId() == null && !target.isOwnSource()) {
      Namesakes.of(reader, inventory, spec.source(), spec.vm(), point.vm().id())
          .forEach(context.config().progress()::warning);
    }
    boolean defined =
        !target.definesDomain() || (machine != null && resumed && !domainFiles().isEmpty());
    HostCheck host =
        new HostCheck(
            context, spec, reader, inventory, target.storedDisks(), target.imageSpace(), resumed);
    if (machine == null || defined) {
      return report(host.keeping(isOfLibvirt() ? address : null));
    }
    return report(host.defining(address, machine, newVm(overlays::file)));
  }

  private boolean isOfLibvirt() {
    return hasDomain() && spec.mode() != Mode.DISKS_ONLY && address.startsWith("libvirt:");
  }

  private Restores.Plan report(List<VmCloneChange> changes) {
    return new Restores.Plan(
        point.name(),
        point.taken(),
        point.disks(),
        point.snapshots().stream()
            .filter(name ->
                point.disks().stream()
                    .noneMatch(disk -> losses.isLost(disk.replica() + "@" + name)))
            .toList(),
        machine == null ? null : address,
        machine == null ? List.of() : machine.usedFiles(changes),
        changes,
        losses.lost(),
        losses.damaged(),
        target.images());
  }

  /// Finds known damage before a copy would. A failback needs only the data that this host lacks.
  void requireUndamaged() {
    if (!resumed && !spec.allowDamage() && spec.target() != Restores.Target.FAILBACK) {
      RestoreFetch.requireUndamaged(reader, point);
    }
  }

  /// @return the plan, including the losses caused by damage
  Restores.Plan run(Restores.Plan plan, boolean mayStart) throws IOException {
    pin(reader);
    if (!resumed) {
      FirmwareUndo.of(context, overlays).delete();
    }
    if (resumed || target.firstStage() != null) {
      store(row);
    }
    context.step("restore", "begin");
    if (!row.historyOnly()) {
      target.write(new SharedSteps(plan, mayStart));
      overlays.delete(fence);
      if (isOfLibvirt()) {
        factory().supersedeSave();
      }
      if (!target.isOwnSource()) {
        new RestoredIdentity(context, spec, point.vm()).recordGeneration(point.disks());
      }
      FirmwareUndo.of(context, overlays).delete();
      if (recorded) {
        store(row.withHistoryOnly());
      }
    }
    target.finish(row);
    if (mayStart && spec.mode() == Mode.START) {
      factory().start();
    }
    context.step("restore", "history");
    if (spec.mode() == Mode.LIVE) {
      retry(() -> {
        try (ReplicaReader bulk = transport.connect()) {
          pin(bulk);
          hold().release(bulk);
          fetcher(bulk, point).history();
        }
      });
    } else if (target.copiesSnapshots()) {
      if (resumed) {
        // An earlier attempt may have been live.
        hold().release(reader);
      }
      fetcher(reader, point).history();
    }
    context.write(tx -> RestoreRow.ROWS.in(tx, poolDir.row().id()).delete(spec.name()));
    return report(plan.changes());
  }

  private SourceHold hold() {
    return new SourceHold(context, poolDir, spec.name());
  }

  boolean lacksOnlyHistory() {
    return row.historyOnly();
  }

  /// False while no row lists the restore as unfinished.
  boolean isRecorded() {
    return recorded;
  }

  private final class SharedSteps implements RestoreTarget.Steps {
    private final Restores.@Nullable Plan plan;
    private final boolean mayStart;

    /// @param plan null during the checks
    SharedSteps(Restores.@Nullable Plan plan, boolean mayStart) {
      this.plan = plan;
      this.mayStart = mayStart;
    }

    @Override
    public @Nullable StoredMachine machine() {
      return machine;
    }

    @Override
    public RestoreRow row() {
      return row;
    }

    @Override
    public void advance(Target stage) {
      store(row.withTarget(stage, diskNames(stage)));
    }

    @Override
    public Map<UUID, DiskAddress> fetch() throws IOException {
      fetchSelected(reader);
      return copies;
    }

    @Override
    public List<Path> revertAll() throws IOException {
      return resetAll();
    }

    @Override
    public List<Path> createOverlays() throws IOException {
      overlays.create(fence, point.disks());
      return liveFiles();
    }

    @Override
    public void define(List<Path> files) throws IOException {
      if (overlays.exist()) {
        factory().definePausing(newVm(files::get));
      } else {
        factory().define(newVm(files::get));
      }
    }

    @Override
    public void complete() throws IOException {
      restoreSelected(Objects.requireNonNull(plan), mayStart);
    }

    @Override
    public void restoreAutostart() throws IOException {
      VmRestore.this.restoreAutostart(Objects.requireNonNull(machine));
    }

    @Override
    public void damaged(UUID snapshot, RangeSet ranges) {
      losses.damaged(snapshot, ranges);
    }
  }

  private boolean hasDomain() {
    return machine != null || target.address() != null;
  }

  private void restoreSelected(Restores.Plan plan, boolean mayStart) throws IOException {
    List<Path> files = hasDomain() ? domainFiles() : List.of();
    boolean onOverlays = files.stream().anyMatch(file -> file.startsWith(overlays.folder()));
    if (onOverlays || (files.isEmpty() && (spec.mode() == Mode.LIVE || overlays.exist()))) {
      live(plan, files.isEmpty(), mayStart && spec.mode() == Mode.LIVE);
    } else if (files.isEmpty()) {
      fetchSelected(reader);
      List<Path> active = resetAll();
      if (machine != null) {
        factory().define(newVm(active::get));
      }
    }
    context.step("restore", "register");
    if (hasDomain()) {
      register();
    }
    if (machine != null && Files.notExists(overlays.definition())) {
      restoreAutostart(machine);
    }
  }

  private void live(Restores.Plan plan, boolean define, boolean start) throws IOException {
    VmFactory factory = factory();
    hold().take(reader, point.disks());
    if (define) {
      overlays.create(fence, point.disks());
      factory.definePausing(newVm(liveFiles()::get));
    }
    try (Closeable _ = transport.export(overlays.socket(), reader, point.disks())) {
      factory.grantAccess(overlays.socket());
      if (start) {
        factory.start();
      }
      resumeIfPaused();
      transport.serving(plan);
      context.step("restore", "serving");
      try (Closeable _ = DiskErrorWatch.start(context, factory())) {
        retry(this::fetchAnew);
        retry(this::switchDisks);
      }
      factory.resumeAfterDiskError();
    }
  }

  /// The first connection is busy with the guest's reads.
  private void fetchAnew() throws IOException {
    try (ReplicaReader bulk = transport.connect()) {
      fetchSelected(bulk);
    }
  }

  private void switchDisks() throws IOException {
    try (VmSession session = VmConnector.hypervisor(spec.name(), address)) {
      overlaySwitch(session).run();
    }
  }

  private OverlaySwitch overlaySwitch(VmSession session) {
    List<String> devices = point.disks().stream().map(Restores.Disk::device).toList();
    return new OverlaySwitch(context, overlays, devices, session, this);
  }

  @Override
  public Path activeLayer(int disk) {
    return services.disks().path(disk(disk));
  }

  /// libvirt cannot switch a read-only disk while the VM runs, so those are copied first.
  private List<Path> liveFiles() throws IOException {
    List<Restores.Disk> readOnly = List.of();
    if (machine != null && target.definesDomain()) {
      List<String> writable = RestoredDomain.summarize(spec, machine.effectiveDefinition()).disks();
      readOnly = point.disks().stream().filter(disk -> !writable.contains(disk.device())).toList();
    }
    if (!readOnly.isEmpty()) {
      copies = fetcher(reader, point.withDisks(readOnly)).disks();
    }
    List<Path> files = new ArrayList<>();
    for (Restores.Disk disk : point.disks()) {
      files.add(readOnly.contains(disk) ? reset(files.size()) : overlays.file(files.size()));
    }
    return files;
  }

  private void retry(Fence.Action step) throws IOException {
    String reported = "";
    for (int failures = 0; true; failures++) {
      try {
        step.run();
        return;
      } catch (IOException | VarveException e) {
        VarveException problem = Problems.of(e);
        // A block copy fails if it is the first to find that QEMU has lost its connection.
        boolean again = problem.code() == ProblemCode.VM_REFUSED && failures < VM_ATTEMPTS;
        if (!again && !TRANSIENT.contains(problem.code())) {
          throw e;
        }
        if (!problem.reason().equals(reported)) {
          reported = problem.reason();
          context.config().progress().warning(reported + "; the restore keeps trying");
        }
        Waits.pause(context.config(), RETRY.multipliedBy(1L << Math.min(failures, 5)));
      }
    }
  }

  private void pin(ReplicaReader source) {
    source.pin(
        point.disks().stream()
            .collect(
                Collectors.toMap(Restores.Disk::snapshot, Restores.Disk::replica, (a, _) -> a)));
  }

  private RestoreFetch fetcher(ReplicaReader source, RestorePoint disks) throws IOException {
    return new RestoreFetch(context, target.tree(source), source, spec, disks, losses);
  }

  private void fetchSelected(ReplicaReader source) throws IOException {
    copies = target.fetch(fetcher(source, point), source);
    context.step("restore", "fetched");
  }

  private List<Path> resetAll() throws IOException {
    List<Path> active = new ArrayList<>();
    for (int i = 0; i < point.disks().size(); i++) {
      active.add(reset(i));
    }
    return active;
  }

  @Override
  public Path reset(int disk) throws IOException {
    DiskAddress snapshot = copies.get(point.disks().get(disk).snapshot());
    if (snapshot == null) {
      throw new NotFoundException(
          ProblemCode.SNAPSHOT_NOT_FOUND,
          "@" + point.name() + " was deleted from the replica during the restore",
          "Undelete it there, or discard the restore: varve vm restore --abort " + spec.name());
    }
    return target.revert(snapshot);
  }

  @Override
  public DiskSession open(int disk) {
    return data.open(disk(disk), true);
  }

  private DiskAddress disk(int index) {
    return point.disks().get(index).address(spec);
  }

  @Override
  public void paused(boolean paused) {
    store(row.withPausedGuest(paused));
  }

  private void store(RestoreRow changed) {
    context.write(tx -> RestoreRow.ROWS.in(tx, poolDir.row().id()).put(changed));
    row = changed;
    recorded = true;
  }

  private void resumeIfPaused() throws IOException {
    if (row.pausedGuest()) {
      try (VmSession session = VmConnector.hypervisor(spec.name(), address)) {
        overlaySwitch(session).resume();
      }
    }
  }

  /// Nothing is deleted until the domain is known to name only the restored disks.
  private void register() throws IOException {
    List<NewLayer> layers = new ArrayList<>();
    try (RunningVm vm = VmConnector.hypervisor(address, address).vm()) {
      for (int i = 0; i < point.disks().size(); i++) {
        Path active = services.disks().path(disk(i));
        if (vm.disks().stream().noneMatch(each -> each.file().equals(active))) {
          throw new RefusedException(
              ProblemCode.CONFLICT,
              "domain '%s' does not use %s, the file of %s".formatted(spec.name(), active, disk(i)),
              "Undo the change to its disks with virsh edit, then run: varve vm restore --resume "
                  + spec.name());
        }
        VmDisk before = new VmDisk(point.disks().get(i).device(), overlays.file(i), true);
        layers.add(new NewLayer(before, active, PoolDirectory.layerOf(active).orElseThrow()));
      }
      if (overlays.exist()) {
        vm.moved(layers);
        if (!target.resetErrorPolicy()) {
          factory().resetErrorPolicy(newVm(overlays::file));
        }
      }
    }
    resumeIfPaused();
    target.register(address);
  }

  private void restoreAutostart(StoredMachine stored) throws VmException {
    if (stored.identity() == null
        || !RestoredDomain.summarize(spec, stored.effectiveDefinition()).autostart()) {
      return;
    }
    if (ClusterRow.isShared(context, poolDir)) {
      context
          .config()
          .progress()
          .warning("autostart is not restored, because the VM's pool is shared between hosts");
    } else {
      factory().enableAutostart();
    }
  }

  /// Empty if the domain does not exist.
  private List<Path> domainFiles() throws IOException {
    try (RunningVm vm = VmConnector.hypervisor(address, address).vm()) {
      return vm.disks().stream().map(VmDisk::file).toList();
    } catch (VmGoneException _) {
      return List.of();
    }
  }

  private VmFactory factory() throws VmException {
    return VmConnector.factory(address);
  }

  private NewVm newVm(IntFunction<Path> file) {
    return target.definition(Objects.requireNonNull(machine).newVm(spec, point, file));
  }
}
