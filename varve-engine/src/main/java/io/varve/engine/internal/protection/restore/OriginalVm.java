// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.protection.restore;

import io.varve.engine.AlreadyExistsException;
import io.varve.engine.DiskAddress;
import io.varve.engine.NotFoundException;
import io.varve.engine.ProblemCode;
import io.varve.engine.RefusedException;
import io.varve.engine.internal.access.machine.RegisteredVm;
import io.varve.engine.internal.access.machine.VmCatalog;
import io.varve.engine.internal.access.machine.VmConnector;
import io.varve.engine.internal.access.machine.VmMembership;
import io.varve.engine.internal.access.machine.VmSession;
import io.varve.engine.internal.store.lifecycle.MirrorRow;
import io.varve.engine.internal.store.lifecycle.PredecessorRow;
import io.varve.engine.internal.store.lifecycle.RestoreRow;
import io.varve.engine.internal.store.metadata.ClusterRow;
import io.varve.engine.internal.store.pool.Context;
import io.varve.engine.internal.store.state.SavedVmState;
import io.varve.engine.internal.store.state.VmStates;
import io.varve.engine.internal.store.tree.ResolvedDisk;
import io.varve.engine.internal.store.tree.Resolver;
import io.varve.engine.internal.vm.mirror.MirrorRelease;
import io.varve.engine.internal.vm.mirror.OriginalLayout;
import io.varve.engine.internal.vm.mirror.OriginalWriter;
import io.varve.engine.model.Consistency;
import io.varve.engine.recovery.Restores;
import io.varve.engine.replica.ReplicaDisk;
import io.varve.engine.replica.ReplicaInventory;
import io.varve.engine.replica.ReplicaSnapshot;
import io.varve.engine.view.DiskPlacement;
import io.varve.engine.vm.RunningVm;
import io.varve.engine.vm.VmException;
import io.varve.engine.vm.VmIdentity;
import io.varve.engine.vm.VmImages;
import io.varve.engine.vm.VmState;
import java.io.IOException;
import java.nio.file.Files;
import java.util.ArrayList;
import java.util.List;
import java.util.Objects;
import java.util.Optional;
import java.util.Set;
import java.util.UUID;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;

/// The VM of an [OriginalImages] restore, as it is before the restore: its registration, its
/// mirrors and its domain, any of which may be missing, and the selected snapshot.
final class OriginalVm {
  private final RestoreTarget.Attempt attempt;
  private final Context context;
  private final Restores.Spec spec;
  private final VmConnector connector;
  private final @Nullable RegisteredVm entry;
  private final List<ResolvedDisk> mirrors = new ArrayList<>();
  private final RestorePoint point;
  private final @Nullable String definition;
  private final boolean local;
  private final boolean exists;
  private final OriginalLayout.Vm described;

  OriginalVm(RestoreTarget.Attempt attempt) throws IOException {
    this.attempt = attempt;
    this.context = attempt.context();
    this.spec = attempt.spec();
    this.connector = attempt.dependencies().connector();
    this.entry = registered();
    if (entry != null) {
      mirrors.addAll(new VmMembership(context).mirrors(entry).values());
      mirrors.addAll(new VmMembership(context).formerMirrors(entry));
    }
    this.point = select();
    this.definition = StoredMachine.definition(attempt.reader(), point.state());
    this.local = isFromThisHost();
    boolean found = entry != null && MirrorRelease.hasDomain(connector, entry);
    String address = entry != null ? entry.guestAddress() : storedAddress();
    VmImages images = VmConnector.factory(address).images();
    String uuid = entry != null && found ? Objects.requireNonNull(entry.id()) : storedUuid(images);
    this.exists = found || findDomain(address, uuid);
    this.described =
        new OriginalLayout.Vm(
            spec.name(),
            address,
            uuid,
            exists ? images.present() : List.of(),
            definition == null ? List.of() : images.stored(definition, isTrusted()),
            isTrusted(),
            spec.trusted(),
            spec.keep(),
            spec.willStop(),
            otherSources());
  }

  private @Nullable RegisteredVm registered() throws IOException {
    VmCatalog catalog = connector.catalog();
    RegisteredVm known = catalog.find(spec.name()).orElse(null);
    if (known != null && !known.isMirrored()) {
      throw new RefusedException(
          ProblemCode.VM_REFUSED,
          "the disks of VM '%s' were not left in place, so it has no original images"
              .formatted(spec.name()),
          "Omit --to-original; a restore over the VM takes --replace instead.");
    }
    if (ClusterRow.isShared(context, attempt.overlays().poolDir())) {
      throw new RefusedException(
          ProblemCode.NOT_ALLOWED_HERE,
          "pool '%s' is shared in a cluster, so it cannot store mirrors".formatted(spec.pool()),
          "Use a local pool: varve pool create NAME DIR");
    }
    // An attempt may have been interrupted while it registered the VM.
    if (known == null || (attempt.earlier() != null && known.recordedDisks().isEmpty())) {
      return null;
    }
    // Records the present name and UUID of its domain.
    new ReplacedVm(attempt.dependencies(), attempt.overlays()).finishOperations();
    known = catalog.require(spec.name());
    String given =
        VmConnector.addressBeside(RestoredDomain.address(spec, spec.name()), spec.name());
    if (!catalog.pools(spec.name()).getFirst().equals(spec.pool())
        || (spec.libvirt() != null
            && !given.equals(VmConnector.addressBeside(known.guestAddress(), spec.name())))) {
      throw new RefusedException(
          ProblemCode.INVALID_REQUEST,
          "VM '%s' is registered with another pool or hypervisor".formatted(spec.name()),
          "Omit --pool and --libvirt.");
    }
    return known;
  }

  /// Where the VM has had its disks that the snapshot lacks.
  private Set<String> otherSources() {
    Set<DiskAddress> restored =
        point.disks().stream().map(disk -> disk.address(spec)).collect(Collectors.toSet());
    return mirrors().stream()
        .filter(each -> !restored.contains(each))
        .flatMap(each -> mirror(each).map(MirrorRow::source).stream())
        .collect(Collectors.toSet());
  }

  /// A request that names another snapshot supersedes a restore that has copied its own. The source
  /// of a backup always names one.
  private RestorePoint select() throws IOException {
    ReplicaInventory inventory = attempt.inventory();
    RestoreRow earlier = attempt.earlier();
    UUID resumed =
        earlier == null || (entry != null && (spec.snapshot() != null || attempt.archive() != null))
            ? null
            : earlier.snapshot();
    if (entry == null) {
      return RestorePoint.select(inventory, spec, resumed);
    }
    UUID id = connector.catalog().id(spec.name()).orElseThrow();
    ReplicaVm source = isOwnSource() ? own(entry, id) : BackedUpDomain.find(attempt, entry, id);
    RestorePoint selected = RestorePoint.select(inventory, spec, source, resumed);
    List<Restores.Disk> matched = new ArrayList<>();
    for (Restores.Disk disk : selected.disks()) {
      DiskAddress own = mirrorOf(inventory.disk(disk.replica()).orElseThrow());
      if (matched.stream().anyMatch(each -> each.address(spec).equals(own))) {
        throw new RefusedException(
            ProblemCode.CONFLICT,
            "two disks of @%s belong to the mirror %s".formatted(selected.name(), own),
            "Leave one out with --exclude " + disk.device());
      }
      matched.add(
          new Restores.Disk(
              disk.device(), disk.replica(), disk.snapshot(), disk.size(), own.disk(), own.pool()));
    }
    return selected.withDisks(matched);
  }

  private ReplicaVm own(RegisteredVm vm, UUID id) {
    ReplicaInventory inventory = attempt.inventory();
    List<String> names =
        new VmMembership(context)
            .mirrors(vm).values().stream().map(each -> each.disk().name()).toList();
    List<ReplicaDisk> disks =
        names.stream().flatMap(name -> inventory.disk(name).stream()).toList();
    if (disks.isEmpty()) {
      throw new NotFoundException(
          ProblemCode.DISK_NOT_FOUND,
          "VM '%s' has lost its mirrors".formatted(spec.name()),
          "Restore it from a replica or a backup: varve vm restore SOURCE/%s --replace"
              .formatted(spec.name()));
    }
    Set<String> all = mirrors.stream().map(each -> each.disk().name()).collect(Collectors.toSet());
    return new ReplicaVm(
        id,
        id,
        disks,
        inventory.states().stream()
            .filter(state -> state.disks().stream().allMatch(each -> all.contains(each.disk())))
            .toList());
  }

  /// A mirror has another id than its replica's source if it was restored or moved since. One that
  /// is gone is created again.
  private DiskAddress mirrorOf(ReplicaDisk replica) {
    ResolvedDisk found =
        Stream.concat(
                mirrors.stream()
                    .filter(
                        each -> PredecessorRow.continues(context, each.disk(), replica.source())),
                mirrors.stream().filter(each -> each.disk().name().equals(replica.name())))
            .findFirst()
            .orElse(null);
    if (found != null) {
      return DiskAddress.parseDisk(found.address());
    }
    DiskAddress address = DiskAddress.disk(spec.pool(), replica.name());
    Resolver resolver = new Resolver(context);
    boolean begun =
        attempt.earlier() != null && attempt.earlier().disks().contains(address.toString());
    if (resolver.idOf(address.toString()).isPresent() && !begun) {
      throw new AlreadyExistsException(
          ProblemCode.DISK_EXISTS,
          "disk '%s' is no mirror of VM '%s'".formatted(address, spec.name()),
          "Rename it first: varve disk rename %s NEW-NAME".formatted(address));
    }
    return address;
  }

  /// True if a mirror has the same definition in a state that no other host can have written.
  private boolean isFromThisHost() throws IOException {
    Restores.Disk first = point.disks().getFirst();
    ReplicaSnapshot selected =
        attempt
            .inventory()
            .disk(first.replica())
            .flatMap(disk -> disk.snapshot(first.snapshot()))
            .orElseThrow();
    UUID pool = attempt.overlays().poolDir().row().id();
    if (entry == null || definition == null || context.read(tx -> tx.members(pool)).size() > 1) {
      return false;
    }
    for (UUID snapshot : List.of(selected.id(), selected.origin())) {
      SavedVmState state = new VmStates(context).of(snapshot).orElse(null);
      if (state != null
          && !state.isReceived()
          && state.record().disks().stream()
              .allMatch(each ->
                  mirrors.stream().anyMatch(mirror -> mirror.disk().id().equals(each.disk())))
          && definition.equals(state.bootDefinition())) {
        return true;
      }
    }
    return false;
  }

  private String requireDefinition() {
    if (definition == null) {
      throw new RefusedException(
          ProblemCode.VM_REFUSED,
          "%s@%s has no libvirt definition, so its original images are unknown"
              .formatted(spec.vm(), point.name()),
          "Name another snapshot, or restore a copy with --pool and --as.");
    }
    return definition;
  }

  private String storedAddress() throws VmException {
    String name = RestoredDomain.summarize(spec, requireDefinition()).name();
    String domain = name == null ? spec.name() : name;
    return VmConnector.addressBeside(RestoredDomain.address(spec, domain), domain);
  }

  private String storedUuid(VmImages images) throws VmException {
    return images
        .uuidOf(requireDefinition())
        .orElseThrow(() ->
            new RefusedException(
                ProblemCode.VM_REFUSED,
                "the definition of %s@%s has no valid UUID".formatted(spec.vm(), point.name()),
                "Name another snapshot, or restore a copy with --pool and --as."));
  }

  /// True if an unregistered domain is this VM. The source can claim any UUID, so the domain must
  /// also have the name that the user gave.
  private boolean findDomain(String address, String uuid) throws IOException {
    for (VmIdentity each : VmConnector.identities(address)) {
      boolean named = VmConnector.addressBeside(address, each.name()).equals(address);
      if (!named && !each.id().equals(uuid)) {
        continue;
      }
      boolean candidate =
          named
              && each.id().equals(uuid)
              && connector
                  .registered(address, each)
                  .filter(other -> !other.name().equals(spec.name()))
                  .isEmpty();
      if (candidate && (spec.trusted() || each.name().equals(spec.vm()))) {
        return true;
      }
      throw new RefusedException(
          ProblemCode.CONFLICT,
          "domain '%s' has the %s of VM '%s', but is not known to be that VM"
              .formatted(each.name(), named ? "name" : "UUID", spec.name()),
          (candidate ? "If it is, and you trust the source, add --trust-definition. " : "")
              + "To get the VM beside it, restore a copy with --pool and --as.");
    }
    return false;
  }

  RestorePoint point() {
    return point;
  }

  OriginalLayout.Vm describe() {
    return described;
  }

  String address() {
    return described.address();
  }

  VmImages images() throws VmException {
    return VmConnector.factory(address()).images();
  }

  boolean isRegistered() {
    return entry != null;
  }

  /// The present one; or else, the one that it had when the selected backup was written.
  DiskPlacement placement() throws IOException {
    Restores.Archive archive = attempt.archive();
    // An interrupted attempt may have registered it.
    return connector
        .catalog()
        .find(spec.name())
        .map(RegisteredVm::placement)
        .orElseGet(() ->
            archive == null
                ? DiskPlacement.MIRRORED
                : archive.placement(attempt.reader().settings(point.disks().getFirst().replica())));
  }

  /// True if its domain is defined.
  boolean exists() {
    return exists;
  }

  /// True if the source is the pool of its mirrors, which a new host connects to the VM again.
  boolean isOwnSource() {
    return spec.source().equals(spec.pool())
        && (entry != null
            || point.disks().stream()
                .allMatch(disk ->
                    disk.name().equals(disk.replica()) && mirror(disk.address(spec)).isPresent()));
  }

  boolean isTrusted() {
    return local || spec.trusted();
  }

  /// See [LostDomain#definition].
  @Nullable String localDefinition() {
    return local ? definition : null;
  }

  /// Its present and former mirrors.
  List<DiskAddress> mirrors() {
    return mirrors.stream().map(each -> DiskAddress.parseDisk(each.address())).toList();
  }

  /// Empty unless the disk is a mirror now.
  Optional<MirrorRow> mirror(DiskAddress disk) {
    return new Resolver(context)
        .idOf(disk.diskOnly().toString())
        .flatMap(id -> context.read(tx -> tx.disk(id)))
        .flatMap(row -> MirrorRow.of(context, row));
  }

  private VmSession connect() throws VmException {
    return VmConnector.hypervisor(
        spec.name(), VmConnector.addressBeside(address(), described.uuid()));
  }

  /// False if its domain has appeared, or has got other disks, since this object was created.
  boolean isAsDescribed() throws IOException {
    return exists
        ? images().present().equals(described.present())
        : VmConnector.identities(address()).stream()
            .noneMatch(each ->
                each.id().equals(described.uuid())
                    || VmConnector.addressBeside(address(), each.name()).equals(address()));
  }

  /// True if its domain differs from the snapshot's definition in more than the files of its disks.
  boolean isEdited() throws IOException {
    if (!exists || definition == null) {
      return false;
    }
    try (VmSession session = connect()) {
      return session.vm().isEditedSince(definition);
    }
  }

  void requireOff() throws IOException {
    if (exists) {
      try (VmSession session = connect()) {
        if (session.vm().state() != VmState.OFF) {
          throw new RefusedException(
              ProblemCode.VM_RUNS,
              "VM '%s' is running".formatted(spec.name()),
              "Shut it down first, or add --restart.");
        }
      }
    }
  }

  boolean isSavedToFile() throws IOException {
    try (VmSession session = connect()) {
      return Objects.requireNonNull(session.vm().stored()).isSavedToFile();
    }
  }

  /// The present state of its domain, which must exist.
  OriginalWriter.State state() throws IOException {
    try (VmSession session = connect()) {
      RunningVm vm = session.vm();
      return new OriginalWriter.State(
          vm.program(),
          vm.backup().withImages(vm.bootDefinition()),
          vm.files().stream().filter(each -> !Files.notExists(each.file())).toList(),
          vm.managedSave() != null || isSavedToFile() ? Consistency.CRASH : Consistency.OFF);
    }
  }
}
