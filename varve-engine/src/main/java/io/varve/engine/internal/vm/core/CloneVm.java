// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.vm.core;

import io.varve.engine.BusyException;
import io.varve.engine.DiskAddress;
import io.varve.engine.ProblemCode;
import io.varve.engine.VarveException;
import io.varve.engine.Vms;
import io.varve.engine.catalog.PoolRow;
import io.varve.engine.internal.access.job.JobRunner;
import io.varve.engine.internal.access.machine.CloneDiskNames;
import io.varve.engine.internal.access.machine.RegisteredVm;
import io.varve.engine.internal.access.machine.VmCatalog;
import io.varve.engine.internal.access.machine.VmConnector;
import io.varve.engine.internal.access.machine.VmSession;
import io.varve.engine.internal.access.open.LayerUse;
import io.varve.engine.internal.disk.clone.ClonesImpl;
import io.varve.engine.internal.disk.core.DisksImpl;
import io.varve.engine.internal.store.journal.Intent;
import io.varve.engine.internal.store.journal.Journal;
import io.varve.engine.internal.store.journal.StepListOperation;
import io.varve.engine.internal.store.journal.Steps;
import io.varve.engine.internal.store.lifecycle.StoredValues;
import io.varve.engine.internal.store.pool.Context;
import io.varve.engine.internal.store.pool.PoolDirectory;
import io.varve.engine.internal.store.pool.PoolLocks;
import io.varve.engine.internal.store.pool.Problems;
import io.varve.engine.internal.store.state.SavedVmState;
import io.varve.engine.internal.store.state.StateRecord;
import io.varve.engine.internal.store.tree.Layers;
import io.varve.engine.internal.store.tree.OwnFiles;
import io.varve.engine.internal.store.tree.ResolvedDisk;
import io.varve.engine.replica.ReplicaState;
import io.varve.engine.vm.FirmwareStore;
import io.varve.engine.vm.VariablesFile;
import io.varve.engine.vm.VmDisk;
import io.varve.engine.vm.VmFile;
import io.varve.engine.vm.VmGoneException;
import io.varve.image.storage.ImageUse;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.LinkOption;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.HashSet;
import java.util.List;
import java.util.Optional;
import java.util.Set;
import java.util.UUID;
import java.util.function.Supplier;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;

/// The journal entry of `vm clone`, and its recovery.
///
/// The steps are operations with their own locks and intents ([VmClones]). This intent therefore
/// belongs to a family without disks, whose lock shows that the clone is still running. It lists
/// the IDs of the new disks, so recovery never mistakes another disk of the same name for one.
///
/// A failure removes all clones. After a crash, each clone is recovered separately:
///
/// | The clone | Recovery |
/// |---|---|
/// | is registered with its disks | keeps it |
/// | has a definition, so that its guest may have run | registers it |
/// | has a disk that was used since | keeps its disks and files, with a warning |
/// | otherwise | deletes its record, files and disks |
public final class CloneVm extends StepListOperation<CloneVm.Batch> {
  static final String NAME = "vm-clone";

  /// A disk of the original.
  record Source(UUID pool, UUID disk, String name) {
    static Source of(ResolvedDisk found) {
      return new Source(found.poolDir().row().id(), found.disk().id(), found.disk().name());
    }
  }

  /// @param vm the original
  /// @param address of the original's guest
  /// @param stored the original has a stored definition
  /// @param taken the operation takes the snapshot itself
  /// @param covered the disks of the snapshot, including read-only ones
  /// @param disks the IDs of the new disks: for each name, one for each source
  /// @param seeds the ID of each clone's seed disk; null if they get none
  /// @param prepared the ID of each source's temporary disk ([PreparedLayers]), or null
  /// @param target the pool of the new disks; null for the pools of their sources
  /// @param instant the fast clones are to be flattened
  /// @param expires an ISO 8601 instant; null for never
  /// @param identity see [io.varve.engine.internal.store.lifecycle.CloneRow#identity]
  record Batch(
      String vm,
      String address,
      boolean stored,
      String snapshot,
      boolean taken,
      boolean full,
      List<UUID> covered,
      List<Source> sources,
      List<String> names,
      List<UUID> disks,
      @Nullable List<UUID> seeds,
      @Nullable List<UUID> prepared,
      @Nullable UUID target,
      boolean instant,
      @Nullable String expires,
      @Nullable String identity) {
    /// True if the clones do not keep needing the snapshot.
    boolean independent() {
      return full || instant;
    }

    List<UUID> temporaryDisks() {
      return prepared == null ? List.of() : prepared;
    }

    PoolDirectory poolFor(Context context, ResolvedDisk source) {
      return target == null
          ? source.poolDir()
          : new PoolDirectory(context.read(tx -> tx.pool(target)).orElseThrow());
    }

    /// One for each source, and then the seed.
    List<UUID> disksOf(String clone) {
      int first = names.indexOf(clone) * sources.size();
      List<UUID> own = new ArrayList<>(disks.subList(first, first + sources.size()));
      if (seeds != null) {
        own.add(seeds.get(names.indexOf(clone)));
      }
      return own;
    }

    String diskName(String clone, int source) {
      return source == sources.size()
          ? clone + "-seed"
          : CloneDiskNames.of(vm, sources.get(source).name, clone);
    }

    /// Null if the driver cannot predict the address of a clone.
    @Nullable String addressOf(String clone) {
      try {
        return VmConnector.addressBeside(address, clone);
      } catch (UnsupportedOperationException _) {
        return null;
      }
    }
  }

  /// UEFI variables for a clone.
  ///
  /// @param saved the copy in the snapshot
  /// @param original the file of the VM that is cloned
  /// @param own the file of the clone
  record Firmware(Path saved, Path original, Path own) {
    /// See [VmFile#name].
    String name() {
      return saved.getFileName().toString().substring(ReplicaState.FILE.length());
    }
  }

  private final VmConnector connector;
  private final JobRunner jobs;
  private final DisksImpl disks;
  private final ClonesImpl clones;
  private final VmSnapshots snapshots;
  private final Supplier<Vms> vms;

  public CloneVm(
      Context context,
      Journal journal,
      VmConnector connector,
      JobRunner jobs,
      DisksImpl disks,
      ClonesImpl clones,
      VmSnapshots snapshots,
      Supplier<Vms> vms) {
    super(NAME, Batch.class, context, journal);
    this.connector = connector;
    this.jobs = jobs;
    this.disks = disks;
    this.clones = clones;
    this.snapshots = snapshots;
    this.vms = vms;
  }

  @Override
  public boolean makesFamily() {
    return true;
  }

  @Override
  public boolean reachesOut() {
    return true;
  }

  @Override
  public boolean locksOtherFamilies() {
    return true;
  }

  /// Journals the batch in one of its pools, and runs the work that creates it.
  void run(PoolDirectory poolDir, Batch batch, Steps.Work work) throws IOException {
    poolDir.requirePresent();
    context.rows().requireWritable(poolDir);
    UUID family = context.newId();
    try (PoolLocks.Held _ = context.locks().exclusive(poolDir, family)) {
      run(poolDir, family, batch, steps -> steps.step(null, work));
    }
  }

  void step(String step) {
    context.step(name(), step);
  }

  /// The UEFI variables in the snapshot. TPM state identifies one VM and is never copied.
  List<Firmware> firmware(String vm, String clone, @Nullable SavedVmState state)
      throws IOException {
    VmFile saved = variablesIn(state).orElse(null);
    Path original =
        saved == null ? null : connector.catalog().paths().filePath(vm, saved.name()).orElse(null);
    if (state != null
        && saved != null
        && (original == null
            || VariablesFile.isQcow2(saved.file()) != VariablesFile.isQcow2(original))) {
      original = formerPath(state, saved).orElse(original);
    }
    if (saved == null || original == null) {
      return List.of();
    }
    String old = original.getFileName().toString();
    Path own =
        original.resolveSibling(old.contains(vm) ? old.replace(vm, clone) : clone + "-" + old);
    return List.of(new Firmware(saved.file(), original, own));
  }

  /// Where a file was when the snapshot was taken, for a VM that has another firmware now. Empty if
  /// another host may have recorded that.
  private Optional<Path> formerPath(SavedVmState state, VmFile saved) {
    List<UUID> members = state.record().disks().stream().map(StateRecord.Member::disk).toList();
    return state.record().files().stream()
        .filter(file -> file.name().equals(saved.name()))
        .map(VmFile::file)
        .findFirst()
        .filter(_ -> DefinitionRevert.isLocal(context, state, find(members)));
  }

  static Optional<VmFile> variablesIn(@Nullable SavedVmState state) throws IOException {
    return state == null
        ? Optional.empty()
        : state.files().stream()
            .filter(file -> FirmwareStore.Kind.UEFI.includes(file.name()))
            .findFirst();
  }

  void recordOrigins(Batch batch) throws IOException {
    new CloneOrigins(context, connector.catalog())
        .record(
            new CloneOrigins.Created(
                batch.vm,
                batch.names.stream().collect(Collectors.toMap(name -> name, batch::disksOf)),
                StoredValues.instant(batch.expires),
                batch.identity,
                !batch.independent(),
                batch.temporaryDisks()));
  }

  /// Completes the registration of a clone.
  void recordDisks(String clone, List<String> addresses, boolean defined) throws IOException {
    step("record");
    if (defined) {
      // Its UUID identifies it after a rename. It comes first, because the rows include it.
      RegisteredVm entry = connector.catalog().require(clone);
      try (VmSession domain = VmConnector.hypervisor(clone, entry.guestAddress())) {
        connector.identify(entry, domain.vm().identity());
      }
    }
    connector.catalog().recordDisks(clone, addresses);
  }

  /// @param merge false leaves the merge queued, which a layer with only one clone gets
  void deleteTemporaryDisks(Batch batch, boolean merge) {
    for (ResolvedDisk disk : find(batch.temporaryDisks())) {
      step("delete-temporary-disk");
      List<UUID> queued = disks.delete(address(disk), true, Duration.ZERO).jobs();
      if (merge) {
        Problems.guard(() -> jobs.runAll(job -> queued.contains(job.id())));
      }
    }
  }

  /// Queues the jobs of instant clones.
  void queueFlattening(Batch batch) {
    for (ResolvedDisk disk : find(batch.instant ? batch.disks : List.of())) {
      step("queue-flatten");
      clones.flattenLater(address(disk));
    }
  }

  /// @param merge false leaves the merges queued
  void deleteSnapshot(Batch batch, boolean merge) {
    step("delete-snapshot");
    Set<UUID> queued = new HashSet<>();
    vms.get()
        .delete(batch.vm, batch.snapshot, Duration.ZERO)
        .values()
        .forEach(outcome -> queued.addAll(outcome.jobs()));
    if (merge) {
      Problems.guard(() -> jobs.runAll(job -> queued.contains(job.id())));
    }
  }

  @Override
  protected void list(Steps steps, Batch batch) {
    if (steps.recovering()) {
      steps.step(null, () -> recoverClones(batch, steps.crashed()));
    }
    steps.commit(_ -> {});
  }

  /// Reports any failure as busy: every command that creates a disk recovers this operation, and
  /// must be able to continue if recovery fails.
  @Override
  public void recover(PoolDirectory poolDir, Intent intent, boolean crashed) throws IOException {
    try {
      super.recover(poolDir, intent, crashed);
    } catch (IOException | VarveException e) {
      VarveException why = Problems.of(e);
      throw new BusyException(
          ProblemCode.BUSY,
          "the clone of VM '%s' is unfinished: %s"
              .formatted(intent.args().text("vm"), why.reason()),
          why.cure(),
          e);
    }
  }

  private void recoverClones(Batch batch, boolean crashed) throws IOException {
    recoverSteps(batch);
    SavedVmState state = null;
    if (!find(batch.disks).isEmpty()) {
      state = snapshots.firstState(find(batch.covered), batch.snapshot).orElse(null);
    }

    boolean kept = false;
    for (String clone : batch.names.reversed()) {
      kept |= recoverClone(batch, clone, state, crashed);
    }
    if (kept) {
      recordOrigins(batch);
    }
    deleteTemporaryDisks(batch, false);
    queueFlattening(batch);
    if (batch.taken && (batch.independent() || !kept) && hasSnapshot(batch)) {
      // After a crash, the merges must not delay the unrelated command that recovers.
      deleteSnapshotOrWarn(batch, !crashed);
    }
  }

  /// Recovers the operation that was interrupted with this one, which may still create its disk.
  private void recoverSteps(Batch batch) throws IOException {
    for (UUID id :
        Stream.concat(batch.sources.stream().map(Source::pool), Stream.ofNullable(batch.target))
            .distinct()
            .toList()) {
      Optional<PoolRow> pool = context.read(tx -> tx.pool(id));
      if (pool.isPresent()) {
        PoolDirectory poolDir = new PoolDirectory(pool.get());
        poolDir.requirePresent();
        journal.recoverUnborn(poolDir);
      } else if (context.rows().isRestricted()) {
        throw new BusyException(
            ProblemCode.BUSY,
            "the caller has no access to one of its pools",
            "Use a token that includes all pools of the VM.");
      }
    }
    for (ResolvedDisk disk : find(batch.covered)) {
      disks.finish(address(disk));
    }
  }

  /// Returns true if the clone, or a part of it, is kept. A removal reverses the order of creation,
  /// so a clone without disks has nothing else either.
  private boolean recoverClone(
      Batch batch, String clone, @Nullable SavedVmState state, boolean crashed) throws IOException {
    List<ResolvedDisk> own = find(batch.disksOf(clone));
    if (own.isEmpty()) {
      return false;
    }
    String address = batch.addressOf(clone);
    boolean defined = batch.stored && address != null && isDefined(clone, address, own);
    if (crashed && keep(batch, clone, own, defined ? address : null)) {
      return true;
    }

    // A VM of this name whose definition has other disks was created by someone else.
    if (address != null && (defined || !batch.stored) && isRecordOf(clone, address, own)) {
      step("unregister");
      connector.catalog().forget(clone);
    }
    if (defined && address != null) {
      step("undefine");
      VmConnector.deleteDefinition(address);
    }
    if (own.size() >= batch.sources.size()) {
      deleteCopies(firmware(batch.vm, clone, state));
    }
    for (ResolvedDisk disk : own.reversed()) {
      step("delete-disk");
      disks.delete(address(disk), batch.instant, Duration.ZERO);
    }
    return false;
  }

  /// Applies the table above, and returns false for a clone that is to be removed.
  ///
  /// @param definition the address of the clone's definition; null if it has none
  private boolean keep(
      Batch batch, String clone, List<ResolvedDisk> own, @Nullable String definition)
      throws IOException {
    VmCatalog catalog = connector.catalog();
    if (catalog.all().stream().anyMatch(vm -> hasAny(vm, own))) {
      return true;
    }
    if (definition != null) {
      if (catalog.find(clone).isEmpty()) {
        catalog.add(new RegisteredVm(clone, definition));
      }
      if (isRecordOf(clone, definition, own)) {
        recordDisks(clone, own.stream().map(ResolvedDisk::address).toList(), true);
      } else {
        warn(
            "the clone %s is not registered, because another VM has its name"
                .formatted(definition));
      }
      return true;
    }
    for (ResolvedDisk disk : own) {
      if (mayBeUsed(batch, clone, disk)) {
        warn(
            "the disks of the unfinished clone '%s' are kept, because '%s' may have been used"
                .formatted(clone, disk.address()));
        return true;
      }
    }
    return false;
  }

  private boolean hasAny(RegisteredVm vm, List<ResolvedDisk> own) {
    return own.stream().anyMatch(disk -> connector.catalog().had(vm, disk.disk().id()));
  }

  /// True if the record of this name is the one that the operation added.
  private boolean isRecordOf(String clone, String address, List<ResolvedDisk> own)
      throws IOException {
    return connector
        .catalog()
        .find(clone)
        .filter(vm -> vm.address().equals(address))
        .filter(vm -> vm.recordedDisks().isEmpty() || hasAny(vm, own))
        .isPresent();
  }

  /// True if the VM at this address has one of the new disks.
  private boolean isDefined(String clone, String address, List<ResolvedDisk> own)
      throws IOException {
    OwnFiles files = new OwnFiles(context);
    try (VmSession session = VmConnector.hypervisor(clone, address)) {
      for (VmDisk device : session.vm().disks()) {
        ResolvedDisk found = files.disk(device.file());
        if (found != null
            && own.stream().anyMatch(disk -> disk.address().equals(found.address()))) {
          return true;
        }
      }
      return false;
    } catch (VmGoneException _) {
      return false;
    }
  }

  /// False only if the disk is provably unchanged since the operation created it.
  private boolean mayBeUsed(Batch batch, String clone, ResolvedDisk disk) throws IOException {
    UUID id = disk.disk().id();
    int index = batch.disksOf(clone).indexOf(id);
    long layers =
        context.read(tx -> tx.layersOfFamily(disk.disk().family())).stream()
            .filter(layer -> id.equals(layer.disk()))
            .count();
    if (layers > 1
        || !disk.disk().name().equals(batch.diskName(clone, index))
        || !context.read(tx -> tx.snapshots(id)).isEmpty()) {
      return true;
    }
    if (index == batch.sources.size()) {
      // Guests only read a seed.
      return ImageUse.of(disk.poolDir().file(Layers.active(context, disk.disk()))).read();
    }
    if (!batch.full) {
      return LayerUse.of(disk.poolDir(), disk.disk().activeLayer());
    }

    UUID origin =
        batch.prepared == null ? batch.sources.get(index).disk : batch.prepared.get(index);
    List<ResolvedDisk> source = find(List.of(origin));
    return ImageUse.of(disk.poolDir().file(Layers.active(context, disk.disk()))).read()
        || source.isEmpty()
        || !snapshots.has(source.getFirst(), batch.snapshot)
        || !clones.hasSameContent(address(source.getFirst()).at(batch.snapshot), address(disk));
  }

  /// Deletes a complete or partial copy, and never another program's file of the same name.
  private void deleteCopies(List<Firmware> files) throws IOException {
    for (Firmware file : files) {
      if (Files.isRegularFile(file.own, LinkOption.NOFOLLOW_LINKS)) {
        byte[] own = Files.readAllBytes(file.own);
        int differs = Arrays.mismatch(VariablesFile.readFor(file.saved, file.original), own);
        if (differs < 0 || differs == own.length) {
          step("delete-firmware");
          Files.delete(file.own);
        } else {
          warn(
              "%s is kept, because it is not a copy of the snapshot's UEFI variables"
                  .formatted(file.own));
        }
      }
    }
  }

  private boolean hasSnapshot(Batch batch) throws IOException {
    for (ResolvedDisk disk : find(batch.covered)) {
      if (snapshots.has(disk, batch.snapshot)) {
        return true;
      }
    }
    return false;
  }

  /// A permanent refusal, such as a hold, only warns, so that the intent does not remain forever.
  private void deleteSnapshotOrWarn(Batch batch, boolean merge) {
    try {
      deleteSnapshot(batch, merge);
    } catch (BusyException e) {
      throw e;
    } catch (VarveException e) {
      context.warn(
          "the temporary snapshot %s@%s was not deleted".formatted(batch.vm, batch.snapshot), e);
    }
  }

  private void warn(String message) {
    context.config().progress().warning(message);
  }

  /// Resolves disk IDs, omitting the disks that do not exist.
  private List<ResolvedDisk> find(List<UUID> ids) {
    return DisksById.find(context, ids);
  }

  private static DiskAddress address(ResolvedDisk disk) {
    return DiskAddress.parse(disk.address());
  }
}
