// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.protection.replication;

import io.varve.engine.DiskAddress;
import io.varve.engine.InvalidRequestException;
import io.varve.engine.NotFoundException;
import io.varve.engine.ProblemCode;
import io.varve.engine.RefusedException;
import io.varve.engine.catalog.SnapshotRow;
import io.varve.engine.internal.protection.schedule.EngineServices;
import io.varve.engine.internal.store.lifecycle.PendingRemark;
import io.varve.engine.internal.store.pool.Context;
import io.varve.engine.internal.store.pool.PoolDirectory;
import io.varve.engine.internal.store.pool.Problems;
import io.varve.engine.internal.store.state.SavedVmState;
import io.varve.engine.internal.store.state.StateFolder;
import io.varve.engine.internal.store.state.StateRecord;
import io.varve.engine.internal.store.state.VmStates;
import io.varve.engine.internal.store.tree.FreeNames;
import io.varve.engine.internal.store.tree.Layers;
import io.varve.engine.model.SnapshotKind;
import io.varve.engine.model.SnapshotRemark;
import io.varve.engine.replica.ReplicaDisk;
import io.varve.engine.replica.ReplicaInventory;
import io.varve.engine.replica.ReplicaReader;
import io.varve.engine.replica.ReplicaSnapshot;
import io.varve.engine.replica.ReplicaState;
import io.varve.engine.replica.SnapshotChanges;
import io.varve.engine.replica.SnapshotContent;
import io.varve.engine.text.Names;
import io.varve.image.op.Progress;
import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.time.Instant;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.HashSet;
import java.util.LinkedHashMap;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Set;
import java.util.TreeMap;
import java.util.UUID;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;

/// Copies disks with their trees from a [ReplicaReader] into a pool. See [Replicas#fetch].
///
/// It keeps no state of its own: each copied snapshot records its origin in its header.
public final class TreeFetch {
  private static final String SALVAGED = "restored with zeros in place of damaged blocks";

  private final ReplicationDependencies dependencies;
  private final Context context;
  private final EngineServices services;
  private final ReplicaReader source;
  private final PoolDirectory poolDir;
  private final Progress progress;

  /// The copy of each snapshot, by its id at the source.
  private final Map<UUID, SnapshotRow> copies = new HashMap<>();

  private final Map<UUID, ReplicaSnapshot> snapshots = new HashMap<>();
  private final Map<UUID, Target> owners = new LinkedHashMap<>();

  /// The snapshots whose copies differ from the source, and so are no base for others.
  private final Set<UUID> salvaged = new HashSet<>();

  private final Set<UUID> deleted = new HashSet<>();
  private List<Target> targets = List.of();
  private Map<String, DiskAddress> inPlace = Map.of();
  private boolean shares;
  private ReplicaInventory listed = new ReplicaInventory(List.of(), List.of());

  public TreeFetch(
      ReplicationDependencies dependencies,
      EngineServices services,
      ReplicaReader source,
      PoolDirectory poolDir) {
    this.dependencies = dependencies;
    this.context = dependencies.context();
    this.services = services;
    this.source = source;
    this.poolDir = poolDir;
    this.progress = context.progress("receive");
  }

  /// Copies into disks that may exist, in any pool, and need have nothing in common with their
  /// replicas. Call it before [#begin].
  ///
  /// @param disks by the names of the replicas
  public TreeFetch into(Map<String, DiskAddress> disks) {
    inPlace = disks;
    return this;
  }

  /// Lets a new disk become a fast clone of an earlier restored one; see [SharedBases].
  public TreeFetch sharing() {
    shares = true;
    return this;
  }

  private SnapshotIntake intake(DiskAddress disk) {
    return new SnapshotIntake(
        dependencies, dependencies.resolver().pool(Objects.requireNonNull(disk.pool())), progress);
  }

  private PoolDirectory poolOf(SnapshotRow copy) {
    return pool(context.read(tx -> Layers.requireDisk(tx, copy.disk())).pool());
  }

  private PoolDirectory pool(UUID id) {
    return new PoolDirectory(context.read(tx -> tx.pool(id)).orElseThrow());
  }

  /// Orders snapshots so that each follows its parent. A cycle from a peer is cut anywhere.
  static List<ReplicaSnapshot> parentsFirst(List<ReplicaSnapshot> all) {
    Map<UUID, ReplicaSnapshot> left = new HashMap<>();
    all.forEach(each -> left.put(each.id(), each));
    List<ReplicaSnapshot> ordered = new ArrayList<>();
    for (ReplicaSnapshot each : all) {
      List<ReplicaSnapshot> line = new ArrayList<>();
      for (ReplicaSnapshot at = left.remove(each.id()); at != null; at = left.remove(at.parent())) {
        line.add(at);
      }
      ordered.addAll(line.reversed());
    }
    return ordered;
  }

  /// True if a disk exists and a fetch into these names can have created it. Another disk may have
  /// taken a name that an interrupted fetch had not reached.
  public static boolean isFetched(
      ReplicationDependencies dependencies, DiskAddress disk, List<String> names) {
    Replica found = Replica.find(dependencies, disk);
    return found != null
        && found.row() == null
        && (found.received().values().stream()
                .anyMatch(snapshot -> names.contains(found.addressOf(snapshot).disk()))
            || Problems.guard(found::isUnusedClone));
  }

  /// A disk to copy.
  private record Target(ReplicaDisk from, DiskAddress to) {}

  /// Copies everything, and fails at the first damage.
  public Map<UUID, DiskAddress> run(Map<String, String> names, boolean memory) throws IOException {
    ReplicaInventory inventory = begin(names);
    for (ReplicaSnapshot next : missing()) {
      copy(next);
    }
    for (ReplicaState state : inventory.states()) {
      copyState(state, memory);
    }
    for (Target target : targets) {
      finish(target);
    }
    return copies();
  }

  /// Lists the source, and finds what is already copied. A caller that chooses its own order starts
  /// with this instead of [#run].
  ///
  /// @param names of the copies, by the names of the replicas
  public ReplicaInventory begin(Map<String, String> names) throws IOException {
    new SnapshotIntake(dependencies, poolDir, progress).prepare();
    // The interrupted clone of a shared base would otherwise appear after it was found missing.
    dependencies.journal().recoverAll(poolDir);
    for (DiskAddress disk : inPlace.values()) {
      intake(disk).prepare();
    }
    ReplicaInventory inventory = source.list();
    listed = inventory;
    inventory
        .disks()
        .forEach(disk -> disk.snapshots().forEach(each -> snapshots.put(each.id(), each)));
    targets = targets(inventory, names);
    targets.forEach(
        target -> target.from.snapshots().forEach(each -> owners.put(each.id(), target)));
    for (Target target : targets) {
      findCopies(target);
    }
    return inventory;
  }

  /// Counts a snapshot of an existing disk as a copy: it is the original that was replicated. Call
  /// it before [#begin].
  public void reuse(UUID snapshot, SnapshotRow original) {
    copies.put(snapshot, original);
  }

  /// Leaves a snapshot out of [#missingHistory].
  public void skip(UUID snapshot) {
    deleted.add(snapshot);
  }

  /// The snapshots that have no copy yet, parents first.
  public List<ReplicaSnapshot> missing() {
    return parentsFirst(targets.stream().flatMap(each -> each.from.snapshots().stream()).toList())
        .stream()
        .filter(each -> !copies.containsKey(each.id()))
        .toList();
  }

  /// The ancestors of a snapshot, nearest first.
  public Set<UUID> ancestors(ReplicaSnapshot snapshot) {
    Set<UUID> ancestors = new LinkedHashSet<>();
    ReplicaSnapshot at = snapshots.get(snapshot.parent());
    while (at != null && !at.equals(snapshot) && ancestors.add(at.id())) {
      at = snapshots.get(at.parent());
    }
    return ancestors;
  }

  /// The name of the replica that has a snapshot.
  public String replicaOf(ReplicaSnapshot snapshot) {
    return targetOf(snapshot).from.name();
  }

  private Target targetOf(ReplicaSnapshot snapshot) {
    return Objects.requireNonNull(owners.get(snapshot.id()));
  }

  /// The address of each copy, by its id at the source.
  public Map<UUID, DiskAddress> copies() {
    Map<UUID, DiskAddress> addresses = new HashMap<>();
    copies.forEach((id, row) -> addresses.put(id, Replica.addressOf(context, poolOf(row), row)));
    return addresses;
  }

  private List<Target> targets(ReplicaInventory inventory, Map<String, String> names) {
    if (inPlace.isEmpty() && Set.copyOf(names.values()).size() < names.size()) {
      throw new InvalidRequestException(
          ProblemCode.INVALID_NAME, "two disks would get the same name", "Choose other names.");
    }
    List<Target> found = new ArrayList<>();
    new TreeMap<>(names)
        .forEach((from, to) -> {
          ReplicaDisk disk =
              inventory
                  .disk(from)
                  .orElseThrow(() ->
                      new NotFoundException(
                          ProblemCode.DISK_NOT_FOUND,
                          "the source has no readable replica '" + from + "'",
                          "Check its name, and the --sender of the ssh key's command."));
          found.add(
              new Target(
                  disk,
                  inPlace.getOrDefault(
                      from, new DiskAddress(poolDir.row().name(), Names.check("disk", to), null))));
        });
    return found;
  }

  /// Finds what an earlier call has copied, and refuses a disk that is something else.
  private void findCopies(Target target) throws IOException {
    if (target.from.snapshots().isEmpty() && !owners.containsKey(target.from.current())) {
      throw new RefusedException(
          ProblemCode.SNAPSHOT_NOT_FOUND,
          "disk '" + target.from.name() + "' has no snapshot to copy",
          "Take a snapshot of it first.");
    }
    Replica existing = Replica.find(dependencies, target.to);
    if (existing == null) {
      return;
    }
    if (!inPlace.isEmpty()) {
      findOriginals(target, existing);
    }
    boolean related = !inPlace.isEmpty() || copies.values().stream().anyMatch(existing::owns);
    for (UUID id : owners.keySet()) {
      ReplicaSnapshot snapshot = Objects.requireNonNull(snapshots.get(id));
      SnapshotRow row = existing.received().get(snapshot.origin());
      if (row == null && existing.received().containsKey(salvagedOrigin(snapshot))) {
        row = existing.received().get(salvagedOrigin(snapshot));
        salvaged.add(id);
      }
      boolean own = target.equals(owners.get(id));
      if (row != null && own && existing.owns(row)) {
        copies.put(id, row);
        related = true;
      }
      // A new clone has only the snapshots of its original.
      related |= row != null && !own && !existing.hasSnapshots();
    }
    // A fetch was interrupted after it had cloned a shared base.
    related |= shares && existing.isUnusedClone();
    if (!related || existing.row() != null) {
      throw FreeNames.diskExists(poolDir, target.to.disk());
    }
  }

  /// Reuses the disk's own snapshots. Their missing ancestors were deleted here, and stay so.
  private void findOriginals(Target target, Replica existing) {
    Map<UUID, SnapshotRow> own = new HashMap<>();
    context.read(tx -> tx.snapshots(existing.disk().id())).forEach(row -> own.put(row.id(), row));
    for (ReplicaSnapshot each : target.from.snapshots()) {
      SnapshotRow original = own.getOrDefault(each.origin(), own.get(each.id()));
      if (original != null) {
        reuse(each.id(), original);
        deleted.addAll(ancestors(each));
      }
    }
  }

  /// Like [#missing], without those that an existing disk has deleted.
  public List<ReplicaSnapshot> missingHistory() {
    return missing().stream().filter(each -> !deleted.contains(each.id())).toList();
  }

  /// Copies a snapshot as its difference from the nearest ancestor that has a copy.
  public void copy(ReplicaSnapshot next) throws IOException {
    copy(next, PendingRemark.copied(next.description(), retentionTime(next)));
  }

  /// The same under another name, as a manual snapshot that expires.
  public void copyAs(ReplicaSnapshot next, String name, Instant expires) throws IOException {
    copy(
        new ReplicaSnapshot(
            next.id(),
            next.origin(),
            name,
            next.parent(),
            next.created(),
            next.size(),
            next.description(),
            false,
            next.formerNames()),
        PendingRemark.of(
            new SnapshotRemark(next.description(), expires, false),
            Instant.ofEpochMilli(context.now())));
  }

  /// Null for a snapshot that retention must not delete.
  private @Nullable Instant retentionTime(ReplicaSnapshot next) {
    return next.automatic() ? SnapshotIntake.plausible(context, next.created()) : null;
  }

  private void copy(ReplicaSnapshot next, PendingRemark remark) throws IOException {
    Target target = targetOf(next);
    Replica disk = Replica.find(dependencies, target.to);
    // Without such an ancestor, any other snapshot of the disk has much of its data.
    UUID base =
        Stream.concat(
                ancestors(next).stream(), target.from.snapshots().stream().map(ReplicaSnapshot::id))
            .filter(id -> isBase(id, disk) && (disk != null || inPlace.isEmpty()))
            .findFirst()
            .orElse(null);
    SnapshotRow parent = copies.get(base);
    SharedBases.Base shared = base == null ? sharedBase(next, disk) : null;
    if (shared != null) {
      base = shared.id();
      parent = shared.copy();
    }
    try (SnapshotChanges changes = source.changes(target.from.name(), base, next.id())) {
      store(
          next,
          disk == null && parent != null ? cloneOf(parent, target) : disk,
          parent,
          changes,
          remark);
    }
  }

  private SharedBases.@Nullable Base sharedBase(ReplicaSnapshot next, @Nullable Replica disk)
      throws IOException {
    // Of the disks that are restored in place, only one that no longer exists can become a clone.
    boolean fixed =
        !inPlace.isEmpty()
            && (disk != null || !poolDir.row().name().equals(targetOf(next).to.pool()));
    return !shares || fixed || (disk != null && disk.hasSnapshots())
        ? null
        : new SharedBases(context, poolDir, source, listed)
            .find(replicaOf(next), next, disk == null ? null : disk.disk().family());
  }

  /// Reads all of a copy, including the data that it shares with a [reused][#reuse] snapshot, and
  /// fails if that does not match its checksums.
  public void verify(DiskAddress copy) {
    try (LocalContent content = new LocalContent(dependencies, copy)) {
      content.verify();
    }
  }

  /// Opens a copy. Its reads are verified against its checksums.
  public SnapshotContent open(DiskAddress copy) {
    return new LocalContent(dependencies, copy);
  }

  private boolean isBase(UUID snapshot, @Nullable Replica disk) {
    SnapshotRow copy = copies.get(snapshot);
    return copy != null
        && !salvaged.contains(snapshot)
        && (disk == null
            || context
                .read(tx -> Layers.requireDisk(tx, copy.disk()))
                .family()
                .equals(disk.disk().family()));
  }

  /// Stores what is left of a damaged snapshot in its place.
  ///
  /// @param whole has no base
  public void storeSalvaged(ReplicaSnapshot next, SnapshotChanges whole) throws IOException {
    store(
        new ReplicaSnapshot(
            next.id(),
            salvagedOrigin(next),
            next.name(),
            next.parent(),
            next.created(),
            next.size(),
            SALVAGED,
            next.automatic(),
            next.formerNames()),
        Replica.find(dependencies, targetOf(next).to),
        null,
        whole,
        PendingRemark.copied(SALVAGED, retentionTime(next)));
    salvaged.add(next.id());
  }

  public boolean isSalvaged(UUID snapshot) {
    return salvaged.contains(snapshot);
  }

  /// Replication must not take a salvaged snapshot for its original.
  private static UUID salvagedOrigin(ReplicaSnapshot snapshot) {
    return UUID.nameUUIDFromBytes(
        ("salvaged " + snapshot.origin()).getBytes(StandardCharsets.UTF_8));
  }

  private void store(
      ReplicaSnapshot next,
      @Nullable Replica disk,
      @Nullable SnapshotRow base,
      SnapshotChanges changes,
      PendingRemark remark)
      throws IOException {
    Target target = targetOf(next);
    String name = Replica.freeName(disk, next.name());
    SnapshotRow parent = base != null ? base : disk == null ? null : parentOfWhole(disk);

    intake(target.to)
        .store(
            new SnapshotIntake.Incoming(
                target.to.disk(), parent, next.origin(), name, next.created(), remark),
            changes,
            disk == null);
    UUID id = dependencies.resolver().disk(target.to).disk().id();
    copies.put(next.id(), context.read(tx -> tx.snapshot(id, name)).orElseThrow());
  }

  /// A whole snapshot hides its parent, but needs one: the snapshots of a disk form a single tree.
  /// Null if the disk has lost them all.
  private @Nullable SnapshotRow parentOfWhole(Replica disk) {
    return inPlace.isEmpty()
        ? disk.newest()
        : context.read(tx -> tx.snapshots(disk.disk().id())).stream()
            .filter(row -> row.kind() == SnapshotKind.STORAGE)
            .findFirst()
            .orElse(null);
  }

  private Replica cloneOf(SnapshotRow row, Target target) {
    services.clones().fast(Replica.addressOf(context, poolDir, row), target.to.disk());
    return Replica.require(dependencies, target.to);
  }

  /// Copies a VM state for those of its snapshots that have a copy.
  public void copyState(ReplicaState whole, boolean memory) throws IOException {
    ReplicaState state =
        StateOffers.limited(
            whole,
            member -> copies.containsKey(member.snapshot()),
            memory && salvaged.stream().noneMatch(whole::contains));
    if (state.disks().isEmpty()) {
      return;
    }
    List<SnapshotRow> members =
        state.disks().stream()
            .map(member -> Objects.requireNonNull(copies.get(member.snapshot())))
            .toList();
    if (!inPlace.isEmpty()) {
      discardPartialStates(members);
    }
    new StateIntake(context, poolOf(members.getFirst()))
        .store(
            state,
            members,
            !(source instanceof LocalReader local && local.isOwn(state.id())),
            (name, out) -> source.copyFile(state.id(), name, out));
  }

  /// If only some disks had lost a VM snapshot, its state here does not list their new copies.
  private void discardPartialStates(List<SnapshotRow> members) throws IOException {
    List<UUID> ids = members.stream().map(SnapshotRow::id).toList();
    for (UUID id : ids) {
      StateRecord stored = new VmStates(context).of(id).map(SavedVmState::record).orElse(null);
      if (stored != null
          && stored.disks().size() <= ids.size()
          && !stored.disks().stream().allMatch(each -> ids.contains(each.snapshot()))) {
        StateFolder.of(context, pool(stored.disks().getFirst().pool())).discard(stored.id());
      }
    }
  }

  private void finish(Target target) throws IOException {
    UUID current = target.from.current();
    SnapshotRow head = copies.get(current);
    if (current == null || head == null) {
      return;
    }
    Replica disk = Replica.find(dependencies, target.to);
    if (disk == null) {
      cloneOf(head, target);
    } else if (!disk.moveTo(head)) {
      context
          .config()
          .progress()
          .warning(
              "%s has changes of its own and was not moved to @%s"
                  .formatted(target.to, head.name()));
    }
  }
}
