// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.protection.restore;

import io.varve.engine.DiskAddress;
import io.varve.engine.DiskSession;
import io.varve.engine.ProblemCode;
import io.varve.engine.RefusedException;
import io.varve.engine.catalog.SnapshotRow;
import io.varve.engine.internal.access.machine.RecordedDisk;
import io.varve.engine.internal.access.machine.RegisteredVm;
import io.varve.engine.internal.access.machine.VmCatalog;
import io.varve.engine.internal.access.machine.VmConnector;
import io.varve.engine.internal.access.machine.VmFirmware;
import io.varve.engine.internal.access.machine.VmSession;
import io.varve.engine.internal.disk.diff.CopyOfSnapshot;
import io.varve.engine.internal.protection.replication.LocalContent;
import io.varve.engine.internal.store.lifecycle.MirrorRow;
import io.varve.engine.internal.store.lifecycle.StoredValues;
import io.varve.engine.internal.store.metadata.ClusterRow;
import io.varve.engine.internal.store.pool.Context;
import io.varve.engine.internal.store.pool.PoolDirectory;
import io.varve.engine.internal.store.pool.PoolFile;
import io.varve.engine.internal.store.state.SavedVmState;
import io.varve.engine.internal.store.state.VmStates;
import io.varve.engine.internal.store.tree.DiskChanges;
import io.varve.engine.internal.store.tree.Layers;
import io.varve.engine.internal.store.tree.ResolvedDisk;
import io.varve.engine.internal.store.tree.Resolver;
import io.varve.engine.internal.vm.core.VmReattachment;
import io.varve.engine.internal.vm.mirror.OriginalSurvey;
import io.varve.engine.internal.vm.mirror.Placeholder;
import io.varve.engine.recovery.LocalVms;
import io.varve.engine.recovery.Restores;
import io.varve.engine.replica.SnapshotContent;
import io.varve.engine.view.Mirrors;
import io.varve.engine.vm.VmBackup;
import io.varve.engine.vm.VmFactory;
import io.varve.engine.vm.VmGoneException;
import io.varve.engine.vm.VmIdentity;
import io.varve.engine.vm.VmImages;
import io.varve.engine.vm.VmState;
import io.varve.image.storage.ImageUse;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Objects;
import java.util.Optional;
import java.util.Set;
import java.util.TreeSet;
import java.util.UUID;
import java.util.stream.LongStream;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;

/// Reads what this host has of one VM; see [LocalVms#observe].
final class ObservedVm {
  /// See [OriginalSurvey#isBlankDevice].
  private static final int HEAD_BYTES = 1 << 20;

  private final RestoreDependencies dependencies;
  private final Context context;
  private final VmCatalog catalog;
  private final VmReattachment reattachment;
  private final LocalVms.Subject subject;
  private final List<Restores.Disk> selected;
  private final @Nullable String definition;

  /// Provisional unless the VM is connected. It has no address if it is no libvirt domain.
  private final RegisteredVm entry;

  private final boolean connected;
  private final List<String> lostPools;
  private final @Nullable VmState state;

  ObservedVm(
      RestoreDependencies dependencies, VmReattachment reattachment, LocalVms.Subject subject)
      throws IOException {
    this.dependencies = dependencies.includingMirrors();
    this.context = dependencies.context();
    this.catalog = dependencies.connector().catalog();
    this.reattachment = reattachment;
    this.subject = subject;
    Restores.Point point = subject.point();
    this.selected = point == null ? List.of() : point.disks();
    this.definition = point == null ? null : point.definition();
    this.connected = subject.listed() && reattachment.isConnected(subject.name());
    this.lostPools = subject.listed() ? catalog.lostPools(subject.name()) : List.of();
    String hypervisor =
        "libvirt:" + (subject.libvirt() == null ? "" : subject.libvirt() + "#") + subject.name();
    this.entry =
        subject.listed()
            ? reattachment.entry(subject.name(), hypervisor, definition)
            : unlisted(hypervisor);
    this.state = readState();
  }

  private RegisteredVm unlisted(String hypervisor) throws IOException {
    if (definition == null) {
      return new RegisteredVm(subject.name(), "");
    }
    VmFactory factory = VmConnector.factory(hypervisor);
    String domain = factory.summarize(definition).name();
    return new RegisteredVm(
        subject.name(),
        VmConnector.addressBeside(hypervisor, domain == null ? subject.name() : domain),
        factory.images().uuidOf(definition).orElse(null),
        subject.id(),
        List::of,
        subject.inPlace() ? new Mirrors.Settings(subject.pool(), List.of(), false, false) : null);
  }

  RegisteredVm entry() {
    return entry;
  }

  private boolean isDomain() {
    return !entry.address().isEmpty() && entry.hasDefinition();
  }

  /// Null if it has no domain. The source can claim any UUID, so without a record the domain must
  /// also have the VM's name, and belong to no other VM.
  private @Nullable VmState readState() throws IOException {
    if (!isDomain() || (!connected && entry.id() == null)) {
      return null;
    }
    try (VmSession session = open()) {
      VmIdentity found = Objects.requireNonNull(session.vm().identity());
      boolean own =
          subject.listed()
              || (found.id().equals(entry.id())
                  && found.name().equals(subject.name())
                  && catalog.find(subject.name()).isEmpty()
                  && dependencies.connector().registered(entry.address(), found).isEmpty());
      return own ? session.vm().state() : null;
    } catch (VmGoneException _) {
      return null;
    }
  }

  private VmSession open() throws IOException {
    return connected
        ? dependencies.connector().hypervisor(entry)
        : VmConnector.hypervisor(
            entry.name(),
            VmConnector.addressBeside(entry.address(), Objects.requireNonNull(entry.id())));
  }

  private boolean runs() {
    return state != null && state != VmState.OFF;
  }

  LocalVms.Observation observe() throws IOException {
    List<LocalVms.Disk> disks = entry.isMirrored() ? images() : poolDisks();
    boolean intact =
        lostPools.isEmpty()
            && disks.stream().allMatch(disk -> disk.condition() == LocalVms.Condition.INTACT);
    return new LocalVms.Observation(
        registration(),
        domain(intact),
        entry.isMirrored(),
        disks,
        lostPools,
        entry.isMirrored() || (subject.listed() && lostPools.isEmpty())
            ? List.of()
            : unknownPools(),
        entry.isMirrored()
            && (!subject.listed()
                || !lostPools.isEmpty()
                // Only a backup has the definition of a VM with direct backups.
                || (state == null && disks().stream().anyMatch(this::isDirect))
                || entry.recordedDisks().stream().anyMatch(disk -> resolve(disk).isEmpty())));
  }

  private LocalVms.Registration registration() {
    if (connected || !subject.listed()) {
      return connected ? LocalVms.Registration.CONNECTED : LocalVms.Registration.NONE;
    }
    return disks().stream()
            .map(disk -> disk.poolDir().row().id())
            .anyMatch(pool ->
                context.read(
                    tx -> ClusterRow.of(tx, pool).isPresent() || tx.members(pool).size() > 1))
        ? LocalVms.Registration.IN_SHARED_POOLS
        : LocalVms.Registration.IN_POOLS;
  }

  private LocalVms.Domain domain(boolean intact) throws IOException {
    if (state == null) {
      return isDomain() ? LocalVms.Domain.MISSING : LocalVms.Domain.NONE;
    }
    if (runs()) {
      return LocalVms.Domain.RUNNING;
    }
    if (connected && intact && reattachment.isMisdirected(entry)) {
      return LocalVms.Domain.MISDIRECTED;
    }
    return connected && intact && reattachment.lacksFirmware(entry)
        ? LocalVms.Domain.WITHOUT_FIRMWARE
        : LocalVms.Domain.OFF;
  }

  /// Empty if the disk or its pool is lost.
  private Optional<ResolvedDisk> resolve(RecordedDisk disk) {
    return Optional.ofNullable(disk.id())
        .or(() -> new Resolver(context).idOf(disk.address()))
        .flatMap(id ->
            context.read(tx ->
                tx.disk(id)
                    .flatMap(row ->
                        tx.pool(row.pool())
                            .map(pool -> new ResolvedDisk(new PoolDirectory(pool), row)))))
        .filter(found -> !found.poolDir().isAbsent());
  }

  /// Its disks or mirrors that exist. Without a record, the disks that have the selected snapshots.
  List<ResolvedDisk> disks() {
    List<RecordedDisk> recorded =
        subject.listed() || definition != null
            ? entry.recordedDisks()
            : selected.stream()
                .map(disk -> new RecordedDisk(subject.pool() + "/" + disk.name(), null))
                .toList();
    return recorded.stream().flatMap(disk -> resolve(disk).stream()).toList();
  }

  /// The disks that it will have once those of its lost pools are in [LocalVms.Subject#pool].
  List<RecordedDisk> relocatedDisks() {
    List<RecordedDisk> all = new ArrayList<>();
    entry.recordedDisks().stream().filter(disk -> !isInLostPool(disk)).forEach(all::add);
    for (Restores.Disk disk : selected) {
      if (all.stream().noneMatch(each -> nameOf(each).equals(disk.name()))) {
        // No disk has this id, so a namesake is not taken for it.
        all.add(new RecordedDisk(subject.pool() + "/" + disk.name(), context.newId()));
      }
    }
    return all;
  }

  private boolean isInLostPool(RecordedDisk disk) {
    String pool = DiskAddress.parse(disk.address()).pool();
    return pool != null && lostPools.contains(pool);
  }

  private static String nameOf(RecordedDisk disk) {
    return DiskAddress.parse(disk.address()).disk();
  }

  private List<LocalVms.Disk> poolDisks() throws IOException {
    List<LocalVms.Disk> disks = new ArrayList<>();
    if (!subject.listed() && state == null) {
      return disks;
    }
    boolean relocated = !subject.listed() || !lostPools.isEmpty();
    for (RecordedDisk disk : relocated ? relocatedDisks() : entry.recordedDisks()) {
      String device =
          selected.stream()
              .filter(each -> each.name().equals(nameOf(disk)))
              .map(Restores.Disk::device)
              .findFirst()
              .orElse(null);
      ResolvedDisk found = resolve(disk).orElse(null);
      if (found == null && relocated) {
        requireVacant(device);
      }
      disks.add(
          new LocalVms.Disk(
              device,
              disk.address(),
              found == null ? LocalVms.Condition.MISSING : condition(found),
              List.of()));
    }
    return disks;
  }

  private List<Path> unknownPools() throws IOException {
    Set<Path> roots = new TreeSet<>();
    subject.formerPools().stream().map(Path::of).filter(Path::isAbsolute).forEach(roots::add);
    for (VmImages.Image image : isDomain() ? drives() : List.<VmImages.Image>of()) {
      Path file = image.file();
      if (image.writable() && file != null && file.isAbsolute() && file.getNameCount() > 2) {
        roots.add(file.resolveSibling("").resolveSibling(""));
      }
    }
    List<Path> unknown = new ArrayList<>();
    for (Path root : roots) {
      if (Files.isRegularFile(root.resolve(PoolFile.FILE_NAME))) {
        UUID id = PoolFile.read(root).id();
        if (context.read(tx -> tx.pool(id)).isEmpty()) {
          unknown.add(root);
        }
      }
    }
    return unknown;
  }

  /// A pool that this home does not know may well be intact.
  private void requireVacant(@Nullable String device) throws IOException {
    for (VmImages.Image image : state == null ? List.<VmImages.Image>of() : vmImages().present()) {
      Path file = image.file();
      if (image.device().equals(device) && file != null && Files.exists(file)) {
        throw new RefusedException(
            ProblemCode.VM_EXISTS,
            "the domain of VM '%s' has %s, which is not recorded as its disk"
                .formatted(subject.name(), file),
            "If that file is in a pool, add the pool: varve pool rescan DIR. If the VM is not registered: varve vm add %s --libvirt DOMAIN"
                .formatted(subject.name()));
      }
    }
  }

  private LocalVms.Condition condition(ResolvedDisk disk) throws IOException {
    disk.poolDir().requirePresent();
    Path active = disk.poolDir().file(Layers.active(context, disk.disk()));
    if (Files.notExists(active)) {
      return LocalVms.Condition.MISSING;
    }
    return disk.poolDir().virtual()
            && !runs()
            && !ImageUse.of(active).written()
            && LostLayers.of(context, disk).includes(disk.disk().activeLayer())
        ? LocalVms.Condition.UNREADABLE
        : LocalVms.Condition.INTACT;
  }

  private VmImages vmImages() throws IOException {
    return VmConnector.factory(entry.guestAddress()).images();
  }

  /// The drives of its domain, or else of its newest snapshot here or at the source.
  private List<VmImages.Image> drives() throws IOException {
    if (state != null) {
      return vmImages().present();
    }
    String stored =
        subject.listed() && lostPools.isEmpty()
            ? reattachment.definition(entry).orElse(definition)
            : definition;
    return stored == null ? List.of() : vmImages().stored(stored, false);
  }

  private Optional<ResolvedDisk> mirrorOf(VmImages.Image image) {
    return disks().stream()
        .filter(disk ->
            MirrorRow.of(context, disk.disk())
                .filter(row -> row.device().equals(image.device()))
                .isPresent())
        .findFirst();
  }

  private boolean isDiskless() {
    return selected.stream().anyMatch(disk -> Placeholder.is(disk.device()));
  }

  private List<LocalVms.Disk> images() throws IOException {
    List<LocalVms.Disk> disks = new ArrayList<>();
    if (state != null && isDiskless()) {
      disks.add(
          new LocalVms.Disk(
              VmBackup.NO_DISK,
              Placeholder.IMAGE.toString(),
              LocalVms.Condition.INTACT,
              List.of()));
    }
    for (VmImages.Image image : drives()) {
      OriginalSurvey file = OriginalSurvey.of(image).orElse(null);
      ResolvedDisk mirror = mirrorOf(image).orElse(null);
      boolean saved = selected.stream().anyMatch(each -> each.device().equals(image.device()));
      if (file == null || (!saved && mirror == null)) {
        continue;
      }
      boolean known =
          state != null
              || (mirror != null
                  && file.isSourceOf(MirrorRow.of(context, mirror.disk()).orElse(null)));
      LocalVms.Condition condition = condition(file, known, mirror);
      // An installation medium may exist on any host, and a restore compares it.
      if (known || image.writable() || subject.listed()) {
        disks.add(
            new LocalVms.Disk(
                saved ? image.device() : null,
                StoredValues.printable(file.path().toString()),
                condition,
                known || condition != LocalVms.Condition.INTACT ? List.of() : file.chain()));
      }
    }
    return disks;
  }

  private LocalVms.Condition condition(
      OriginalSurvey file, boolean known, @Nullable ResolvedDisk mirror) throws IOException {
    if (!file.isImage()) {
      return LocalVms.Condition.MISSING;
    }
    return !runs()
            && ((file.isBlankDevice() && (mirror == null || isDirect(mirror) || !isBlank(mirror)))
                || (known && file.isDamaged(knownSize(file, mirror))))
        ? LocalVms.Condition.UNREADABLE
        : LocalVms.Condition.INTACT;
  }

  /// The smaller of its sizes at its last read and in the selected state; 0 if neither is known.
  private long knownSize(OriginalSurvey file, @Nullable ResolvedDisk mirror) {
    return LongStream.concat(
            Stream.ofNullable(mirror).mapToLong(each -> each.disk().size()),
            selected.stream()
                .filter(each -> each.device().equals(file.image().device()))
                .mapToLong(Restores.Disk::size))
        .min()
        .orElse(0);
  }

  private boolean isDirect(ResolvedDisk mirror) {
    return MirrorRow.isDirect(context, mirror.disk());
  }

  private boolean isBlank(ResolvedDisk mirror) {
    try (DiskSession session =
        dependencies.data().open(DiskAddress.parseDisk(mirror.address()), false)) {
      ByteBuffer head = ByteBuffer.allocate((int) Math.min(HEAD_BYTES, session.size()));
      session.read(0, head);
      return head.clear().equals(ByteBuffer.allocate(head.capacity()));
    }
  }

  /// See [LocalVms#hasState].
  boolean hasState() throws IOException {
    Restores.Point point = subject.point();
    if (point == null || runs() || (isDomain() && state == null)) {
      return false;
    }
    for (int i = 0; i < selected.size(); i++) {
      Copy copy = copyOf(selected.get(i).snapshot(), point.origins().get(i));
      if (copy == null
          || (i == 0 && !hasFirmwareOf(copy))
          || !(entry.isMirrored()
              ? imageEquals(copy)
              : DiskChanges.equalsSnapshot(context, copy.disk, copy.snapshot))) {
        return false;
      }
    }
    return true;
  }

  /// See [LocalVms#isBehind]. The times only separate a refusal from leaving the VM as it is.
  boolean isBehind() throws IOException {
    Restores.Point point = subject.point();
    List<ResolvedDisk> disks = disks();
    if (point == null
        || point.writer() == null
        || disks.isEmpty()
        || disks.stream().anyMatch(each -> each.disk().id().equals(point.writer()))
        || entry.recordedDisks().stream().anyMatch(each -> point.writer().equals(each.id()))) {
      return false;
    }
    // The first disk may be lost.
    for (int i = 0; i < selected.size(); i++) {
      if (copyOf(selected.get(i).snapshot(), point.origins().get(i)) != null) {
        return false;
      }
    }
    ResolvedDisk first = disks.getFirst();
    List<SnapshotRow> snapshots = context.read(tx -> tx.snapshots(first.disk().id()));
    long taken = point.taken().toEpochMilli();
    Set<SnapshotRow> copies = CopyOfSnapshot.origins(context, first.poolDir(), snapshots).keySet();
    if (copies.stream().anyMatch(copy -> copy.createdMillis() >= taken)) {
      return false;
    }
    if (taken > first.disk().createdMillis()) {
      return true;
    }
    // The user may have chosen an earlier state, or deleted the copy of this one.
    context
        .config()
        .progress()
        .warning(
            "VM '%s' keeps its data, but may have been restored from an earlier state than @%s of the source"
                .formatted(subject.name(), StoredValues.printable(point.snapshot())));
    return false;
  }

  private record Copy(ResolvedDisk disk, SnapshotRow snapshot) {}

  /// The original of a snapshot of the source, or a copy of it; null if the VM has neither.
  private @Nullable Copy copyOf(UUID id, UUID origin) throws IOException {
    for (ResolvedDisk disk : disks()) {
      for (SnapshotRow row : context.read(tx -> tx.snapshots(disk.disk().id()))) {
        if (row.id().equals(id)
            || row.id().equals(origin)
            || origin.equals(CopyOfSnapshot.origin(context, disk.poolDir(), row))) {
          return new Copy(disk, row);
        }
      }
    }
    return null;
  }

  private boolean hasFirmwareOf(Copy copy) throws IOException {
    if (state == null) {
      return true;
    }
    SavedVmState saved = new VmStates(context).of(copy.snapshot.id()).orElse(null);
    try (VmSession session = open()) {
      VmFirmware firmware = VmFirmware.of(catalog, entry.name(), session.vm());
      return session.vm().managedSave() == null
          && firmware.missing().isEmpty()
          && !firmware.differsFrom(saved == null ? List.of() : saved.files());
    }
  }

  /// A domain without disks has only its definition to compare.
  private boolean imageEquals(Copy copy) throws IOException {
    if (isDiskless()) {
      try (VmSession session = open()) {
        return !session.vm().isEditedSince(Objects.requireNonNull(definition));
      }
    }
    for (VmImages.Image image : drives()) {
      OriginalSurvey file = OriginalSurvey.of(image).orElse(null);
      if (file != null && mirrorOf(image).filter(copy.disk::equals).isPresent()) {
        try (SnapshotContent content =
            new LocalContent(
                dependencies.replication(),
                DiskAddress.parseDisk(copy.disk.address()).at(copy.snapshot.name()))) {
          return file.hasContent(content, context.progress("compare " + image.device()));
        }
      }
    }
    return false;
  }
}
