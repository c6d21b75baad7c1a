// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.protection.replication;

import io.varve.engine.DiskAddress;
import io.varve.engine.ProblemCode;
import io.varve.engine.RefusedException;
import io.varve.engine.catalog.SnapshotRow;
import io.varve.engine.internal.disk.integrity.AcceptedChange;
import io.varve.engine.internal.protection.replication.source.ReplicationState;
import io.varve.engine.internal.protection.replication.source.RetainedHistory;
import io.varve.engine.internal.protection.replication.source.SourceHistory;
import io.varve.engine.internal.protection.schedule.EngineServices;
import io.varve.engine.internal.store.lifecycle.ReplicationRow;
import io.varve.engine.internal.store.lifecycle.SourceId;
import io.varve.engine.internal.store.metadata.ClusterRow;
import io.varve.engine.internal.store.tree.Beneath;
import io.varve.engine.internal.store.tree.Layers;
import io.varve.engine.internal.store.tree.ResolvedDisk;
import io.varve.engine.internal.store.tree.Resolver;
import io.varve.engine.model.CopyOutcome;
import io.varve.engine.model.Keep;
import io.varve.engine.model.SnapshotView;
import io.varve.image.words.ShellWord;
import java.io.IOException;
import java.time.Instant;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.HashSet;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.SequencedMap;
import java.util.Set;
import java.util.UUID;
import java.util.stream.Collectors;
import org.jspecify.annotations.Nullable;

/// Updates the replica of one disk: [#open] finds it, [#send] transfers the current branch,
/// [#finish] moves the replica to its end, and [#sendBranches] transfers the rest of the tree. The
/// steps are separate so that the replicas of a VM move only when all of them have the snapshot.
final class DiskTransfer {
  private final ReplicationDependencies dependencies;
  private final EngineServices services;
  private final ReplicationState replication;
  private final Sender sender;
  private final ResolvedDisk disk;
  private final SourceId source;
  private final String to;
  private final List<String> warnings = new ArrayList<>();
  private final List<String> sent = new ArrayList<>();

  /// The snapshots that the replica has, by their ids here.
  private final SequencedMap<UUID, Sender.Entry> entries = new LinkedHashMap<>();

  /// These, and those that the receiver has deleted, which are not sent again.
  private final Set<UUID> received = new HashSet<>();

  private Set<UUID> own = Set.of();
  private boolean moved;
  private boolean lost;
  private @Nullable RetainedHistory retained;
  private String name;
  private SourceHistory history = SourceHistory.EMPTY;
  private @Nullable String problem;
  private SourceGeneration generation = SourceGeneration.NONE;

  /// The name under which the receiver has found the replica.
  private @Nullable String located;

  private Sender.Listing listing = Sender.Listing.NONE;
  private @Nullable SnapshotView head;
  private @Nullable String common;
  private @Nullable String copy;
  private long sentBytes;
  private long resumedBytes;

  /// @param name of the replica
  DiskTransfer(
      ReplicationDependencies dependencies,
      EngineServices services,
      Sender sender,
      ResolvedDisk disk,
      String name,
      String to) {
    this.dependencies = dependencies;
    this.services = services;
    this.replication = new ReplicationState(dependencies.context());
    this.sender = sender;
    this.disk = disk;
    this.source = SourceId.of(disk.disk());
    this.name = name;
    this.to = to;
  }

  private DiskAddress address() {
    return DiskAddress.parseDisk(disk.address());
  }

  void warn(List<String> more) {
    warnings.addAll(more);
  }

  Sender.Standing locate(SourceGeneration asked) throws IOException {
    ClusterRow.requireQuorum(dependencies.context(), disk.poolDir());
    services.disks().finish(address());
    Sender.Standing answer =
        new ReplicaLookup(dependencies.context(), sender, disk, to, asked, warnings).locate(name);
    located = answer.replica();
    return answer;
  }

  void open(SourceGeneration agreed) throws IOException {
    generation = agreed;
    String former = Objects.requireNonNullElse(located, name);
    // Read before the listing, because a concurrent transfer may advance both.
    ReplicationRow recorded = replication.find(disk, to).orElse(null);
    retained = RetainedHistory.read(dependencies.context(), disk, to);
    ReplicaLookup lookup =
        new ReplicaLookup(dependencies.context(), sender, disk, to, agreed, warnings);
    ReplicaLookup.Target target =
        agreed.isSuperseded()
            ? new ReplicaLookup.Target(former, sender.have(former, null))
            : lookup.find(name, located);
    name = target.name();
    listing = target.listing();
    entries.putAll(listing.snapshots());
    if (listing.exists()) {
      // The receiver identifies the snapshots of a restored or moved disk by their origin IDs.
      Replica.origins(dependencies.context(), disk)
          .forEach((id, origin) -> {
            Sender.Entry entry = listing.snapshots().get(origin);
            if (entry != null) {
              entries.putIfAbsent(id, entry);
            }
          });
    }
    received.addAll(entries.keySet());
    // While a replica follows another source, its retention need not keep this one's base.
    String loss =
        recorded == null || agreed.isSuperseded() || lookup.hasClaimed() ? null : loss(recorded);
    if (loss != null) {
      lost = true;
      replication.recordLoss(disk, to, loss);
      warnings.add(loss);
    }
  }

  /// Describes what the receiver has lost since the last transfer; null for nothing. Its retention
  /// may delete any snapshot except the one that the replica was last moved to.
  private @Nullable String loss(ReplicationRow recorded) {
    if (recorded.base() == null || entries.containsKey(recorded.base())) {
      return null;
    }
    if (!listing.exists()) {
      return "the replica of %s was missing".formatted(disk.address());
    }
    SourceHistory now = SourceHistory.of(services, address());
    SnapshotView base = now.find(recorded.base());
    if (base == null || recorded.position().pending()) {
      return null;
    }
    // The same replica may have been updated under another spelling of the destination.
    return now.upTo(now.find(listing.newest())).contains(base)
        ? null
        : "the replica of %s had lost @%s".formatted(disk.address(), base.name());
  }

  String name() {
    return name;
  }

  /// One of the disk's own snapshots on the receiver; null if it is not there.
  Sender.@Nullable Entry entry(UUID snapshot) {
    return own.contains(snapshot) ? entries.get(snapshot) : null;
  }

  /// The snapshots that have an [#entry].
  List<UUID> replicated() {
    return entries.keySet().stream().filter(own::contains).toList();
  }

  /// True for the snapshot that [#finish] moves the replica to.
  boolean isHead(UUID snapshot) {
    return head != null && head.id().equals(snapshot);
  }

  /// Call it once the receiver has the VM states too.
  ///
  /// @param rule see [RetainedHistory#update]
  void recordDeliveries(Keep rule) {
    replication.delivered(disk, to, own, entries.keySet());
    if (retained != null && !generation.isSuperseded()) {
      Map<UUID, String> listed = new HashMap<>();
      entries.values().forEach(entry -> listed.put(entry.id(), entry.name()));
      Map<UUID, SnapshotView> local = new HashMap<>();
      history.all().forEach(view -> local.put(idThere(view.id()), view));
      retained.update(rule, listed, local, names -> recordDeleted(names, rule));
    }
  }

  private void recordDeleted(List<String> names, Keep rule) {
    String loss =
        "the replica of %s has lost @%s%s, which %s retains"
            .formatted(
                disk.address(),
                names.getFirst(),
                names.size() == 1
                    ? ""
                    : " and %d more up to @%s".formatted(names.size() - 1, names.getLast()),
                rule);
    warnings.add(loss);
    if (!lost) {
      replication.recordLoss(disk, to, loss + " (check the schedule and the time zone there)");
    }
  }

  boolean sendsMemory() {
    return replication.sendsMemory(disk, to);
  }

  void setMemory(boolean memory) {
    replication.setMemory(disk, to, memory);
  }

  private UUID idThere(UUID snapshot) {
    Sender.Entry entry = entries.get(snapshot);
    return entry == null ? snapshot : entry.id();
  }

  private Sender.Base base(SnapshotView view) {
    return new Sender.Base(idThere(view.id()), SourceHistory.address(view), "");
  }

  /// @param newest the snapshot to move the replica to; null if the disk has none
  void send(@Nullable SnapshotView newest) throws IOException {
    head = newest;
    history = SourceHistory.of(services, address());
    own = history.all().stream().map(SnapshotView::id).collect(Collectors.toSet());
    if (listing.exists()) {
      if (!lost) {
        received.addAll(replication.everSent(disk, to, history));
      }
      relabel();
    }
    if (newest == null) {
      return;
    }
    List<SnapshotView> branch = history.upTo(newest);
    int known = branch.size() - 1;
    while (known >= 0 && !entries.containsKey(branch.get(known).id())) {
      known--;
    }
    common = known < 0 ? null : branch.get(known).name();
    List<SnapshotView> missing = branch.subList(known + 1, branch.size());
    Sender.Base base = known < 0 ? baseOffBranch() : base(branch.get(known));
    for (SnapshotView next : missing) {
      take(base, next);
      // An interrupted run resumes from here.
      record(next, false, next.created());
      base = base(next);
    }
  }

  /// Updates names and descriptions. One rename can free the name for another.
  private void relabel() throws IOException {
    Map<UUID, String> descriptions = replication.descriptions(disk, history.all());
    boolean renamed = !generation.isSuperseded();
    while (renamed) {
      renamed = false;
      for (SnapshotView view : history.all()) {
        Sender.Entry there = entries.get(view.id());
        String description = descriptions.getOrDefault(view.id(), "");
        if (there != null
            && (!there.name().equals(view.name()) || !there.description().equals(description))) {
          Sender.Entry wanted = there.with(view.name(), description);
          String now = sender.label(name, source, wanted, replication.isAutomatic(disk, view));
          entries.put(view.id(), there.with(now, description));
          renamed |= now.equals(view.name()) && !now.equals(there.name());
        }
      }
    }
  }

  /// Sends the snapshots outside the current branch, parents first.
  void sendBranches() throws IOException {
    Set<UUID> ancestors = new HashSet<>();
    for (SnapshotView view : history.all().reversed()) {
      if (entries.containsKey(view.id()) && !ancestors.contains(view.id())) {
        history.upTo(view).forEach(each -> ancestors.add(each.id()));
      }
    }
    received.addAll(ancestors);
    Set<SnapshotView> temporary = new HashSet<>(replication.temporary(disk, history.all()));
    for (SnapshotView leaf : history.all()) {
      if (received.contains(leaf.id()) || temporary.contains(leaf)) {
        continue;
      }
      Sender.Base base = null;
      for (SnapshotView next : history.upTo(leaf)) {
        if (!received.contains(next.id()) && !temporary.contains(next)) {
          take(base == null ? baseOffBranch() : base, next);
          record(head == null ? next : head, moved);
        }
        base = entries.containsKey(next.id()) ? base(next) : base;
      }
    }
  }

  private void take(Sender.@Nullable Base base, SnapshotView next) throws IOException {
    String description = replication.description(disk, next);
    Sender.Sent done =
        sender.put(
            new Sender.Step(
                name,
                generation.isSuperseded() ? null : source,
                base == null || isResized(base) ? null : base,
                next,
                history
                    .replacementDate(next, dependencies.context().config().clock().instant())
                    .orElseGet(() -> replication.taken(disk, next)),
                replication.isAutomatic(disk, next),
                description));
    copy = done.snapshot();
    String stored = done.snapshot().substring(done.snapshot().indexOf('@') + 1);
    entries.put(next.id(), new Sender.Entry(next.id(), stored, description, 0, false));
    sent.add(next.name());
    received.add(next.id());
    sentBytes += done.sentBytes();
    resumedBytes += done.resumedBytes();
    if (!done.snapshot().endsWith("@" + next.name())) {
      warnings.add(
          "@%s is stored as %s, because its name is not available there"
              .formatted(next.name(), done.snapshot()));
    }
  }

  /// True if another program has resized a snapshot, so that the receiver's copy has another size.
  private boolean isResized(Sender.Base base) {
    UUID owner = dependencies.resolver().disk(base.address()).disk().id();
    return dependencies
        .context()
        .read(tx -> tx.snapshot(owner, Resolver.snapshotName(base.address())))
        .flatMap(row -> AcceptedChange.of(dependencies.context(), disk.poolDir(), row.id()))
        .filter(AcceptedChange::resized)
        .isPresent();
  }

  /// The base if no snapshot of the current branch has been replicated: one on an abandoned branch,
  /// or one of the disk that this is a fast clone of. Null to send the whole disk.
  private Sender.@Nullable Base baseOffBranch() throws IOException {
    for (UUID id : entries.sequencedKeySet().reversed()) {
      SnapshotView abandoned = history.find(id);
      if (abandoned != null) {
        common = common == null && sent.isEmpty() ? abandoned.name() : common;
        return base(abandoned);
      }
    }
    List<SnapshotRow> backing = dependencies.context().read(tx -> Beneath.of(tx, disk.disk()));
    if (!listing.exists()) {
      return cloneOfOriginal(backing);
    }
    for (SnapshotRow row : backing) {
      if (listing.has(row.id())) {
        return new Sender.Base(row.id(), addressOf(row), "");
      }
    }
    if (listing.source() == null) {
      throw new RefusedException(
          ProblemCode.DISK_EXISTS,
          "'%s' on the receiver has no snapshot in common with %s, and its source was not recorded"
              .formatted(name, disk.address()),
          "Rename that disk on the receiver, or send to another name (POOL/NAME).");
    }
    warnings.add(
        "the replica has no snapshot in common with the disk: it was sent whole, and the replica's"
            + " older snapshots stay");
    return null;
  }

  /// A new replica of a fast clone is a clone of its original's replica, if there is one.
  private Sender.@Nullable Base cloneOfOriginal(List<SnapshotRow> backing) throws IOException {
    if (backing.isEmpty()) {
      return null;
    }
    ResolvedDisk original = ownerOf(backing.getFirst());
    String replica =
        Objects.requireNonNullElse(replication.replicaName(original, to), original.disk().name());
    Sender.Listing there;
    try {
      there = sender.have(replica, source);
    } catch (RefusedException e) {
      if (Sender.isDenial(e)) {
        return null;
      }
      throw e;
    }
    for (SnapshotRow row : backing) {
      if (there.has(row.id())) {
        return new Sender.Base(
            row.id(),
            addressOf(row),
            replica + "@" + Objects.requireNonNull(there.snapshots().get(row.id())).name());
      }
    }
    return null;
  }

  private ResolvedDisk ownerOf(SnapshotRow row) {
    return new ResolvedDisk(
        disk.poolDir(), dependencies.context().read(tx -> Layers.requireDisk(tx, row.disk())));
  }

  private DiskAddress addressOf(SnapshotRow row) {
    return DiskAddress.parseDisk(ownerOf(row).address()).at(row.name());
  }

  /// @param vm the name of the disk's VM, or empty
  void finish(String vm) throws IOException {
    SnapshotView newest = head;
    if (newest == null || generation.isSuperseded()) {
      return;
    }
    UUID before = replication.base(disk, to);
    Sender.Head result = sender.head(name, idThere(newest.id()), source, vm, generation);
    moved = result.moved();
    if (!result.moved()) {
      problem =
          "the replica was changed on the receiver and stays as it is; to discard those changes,"
              + " run there: varve snapshot revert "
              + ShellWord.of(result.snapshot());
      warnings.add(problem);
    } else if (result.damaged()) {
      problem =
          "%s is damaged on the receiver; this prints the repair command: varve replica verify %s"
              .formatted(result.snapshot(), disk.address());
      warnings.add(problem);
    } else if (sent.isEmpty() && before != null && !before.equals(newest.id())) {
      warnings.add("moved the replica to @" + newest.name());
    }
    record(newest, result.moved());
  }

  /// Call it after [#finish].
  void sendSettings(String text) throws IOException {
    if (head != null) {
      sender.settings(name, source, text);
    }
  }

  private void record(SnapshotView base, boolean current) throws IOException {
    record(base, current, null);
  }

  /// @param reached see [ReplicationState#replicated]
  private void record(SnapshotView base, boolean current, @Nullable Instant reached)
      throws IOException {
    List<UUID> others =
        history.besides(base).stream().map(SnapshotView::id).filter(received::contains).toList();
    replication.replicated(disk, to, name, base.id(), others, current, problem, reached);
    dependencies.replicaHolds().afterTransfer(address());
  }

  /// @param upToDate the snapshot that was sent last had the disk's content when the run began
  CopyOutcome outcome(boolean upToDate, List<UUID> jobs) {
    SnapshotView newest = head;
    return new CopyOutcome(
        disk.address(),
        copy,
        common,
        List.copyOf(sent),
        sentBytes,
        resumedBytes,
        jobs,
        newest == null ? null : newest.name(),
        upToDate,
        List.copyOf(warnings),
        problem,
        replication.omitted(disk, history, received));
  }
}
