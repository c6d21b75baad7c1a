// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.replication;

import io.varve.engine.DiskAddress;
import io.varve.engine.ProblemCode;
import io.varve.engine.RefusedException;
import io.varve.engine.catalog.SnapshotRow;
import io.varve.engine.internal.EngineComponents;
import io.varve.engine.internal.EngineServices;
import io.varve.engine.internal.lifecycle.SourceId;
import io.varve.engine.internal.tree.Beneath;
import io.varve.engine.internal.tree.Layers;
import io.varve.engine.internal.tree.Resolver;
import io.varve.engine.model.CopyOutcome;
import io.varve.engine.model.SnapshotView;
import io.varve.image.words.ShellWord;
import java.io.IOException;
import java.util.ArrayList;
import java.util.HashSet;
import java.util.List;
import java.util.Objects;
import java.util.Set;
import java.util.UUID;
import java.util.stream.Collectors;
import org.jspecify.annotations.Nullable;

/// Updates the replica of one disk: [#open] finds it, [#send] transfers the missing snapshots, and
/// [#finish] moves it to the last of them. The steps are separate so that the replicas of a VM move
/// only when all of them have the snapshot.
final class DiskTransfer {
  private final EngineComponents parts;
  private final EngineServices services;
  private final ReplicationState book;
  private final Sender sender;
  private final Resolver.Found disk;
  private final SourceId source;
  private final String to;
  private final List<String> warnings = new ArrayList<>();
  private final List<String> sent = new ArrayList<>();

  /// The snapshots that the replica has, by their ids here.
  private final Set<UUID> received = new HashSet<>();

  private String name;
  private SourceHistory history = new SourceHistory(List.of(), null);
  private List<String> omitted = List.of();
  private @Nullable String problem;
  private Sender.Listing listing = Sender.Listing.NONE;
  private @Nullable SnapshotView head;
  private @Nullable String common;
  private @Nullable String copy;
  private long sentBytes;
  private long resumedBytes;

  /// @param name of the replica
  DiskTransfer(
      EngineComponents parts,
      EngineServices services,
      Sender sender,
      Resolver.Found disk,
      String name,
      String to) {
    this.parts = parts;
    this.services = services;
    this.book = new ReplicationState(parts.context());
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

  void open() throws IOException {
    services.disks().finish(address());
    ReplicaLookup.Target target =
        new ReplicaLookup(parts.context(), sender, disk, to, warnings).find(name);
    name = target.name();
    listing = target.listing();
    received.addAll(listing.snapshots().keySet());
  }

  /// True if the replica can follow only through a new snapshot. An older receiver moves a replica
  /// only to a snapshot that it has just received.
  boolean needsNewSnapshot() {
    if (sender.supports(WireProtocol.FOLLOWS)) {
      return false;
    }
    SourceHistory now = SourceHistory.of(services, address());
    SnapshotView current = now.current();
    SnapshotView position = now.find(listing.newest());
    return current != null
        && position != null
        && listing.has(current.id())
        && !position.id().equals(current.id());
  }

  /// @param newest the snapshot that the replica is to be moved to; null if the disk has none
  void send(@Nullable SnapshotView newest) throws IOException {
    head = newest;
    history = SourceHistory.of(services, address());
    omitted = book.omitted(disk, history, received);
    if (newest == null) {
      return;
    }
    List<SnapshotView> branch = history.upTo(newest);
    int known = branch.size() - 1;
    while (known >= 0 && !listing.has(branch.get(known).id())) {
      known--;
    }
    common = known < 0 ? null : branch.get(known).name();
    List<SnapshotView> missing = branch.subList(known + 1, branch.size());
    Sender.Base base = known < 0 ? baseOffBranch() : Sender.Base.of(branch.get(known));
    if (!sender.supports(WireProtocol.FOLLOWS) && listing.exists()) {
      base = baseForOlderReceiver(branch, base, !missing.isEmpty());
    }
    for (SnapshotView next : missing) {
      take(base, next);
      base = Sender.Base.of(next);
    }
  }

  private void take(Sender.@Nullable Base base, SnapshotView next) throws IOException {
    Sender.Sent done =
        sender.take(
            new Sender.Step(
                name, source, base, next, book.taken(disk, next), book.isAutomatic(disk, next)));
    copy = done.snapshot();
    sent.add(next.name());
    received.add(next.id());
    sentBytes += done.sentBytes();
    resumedBytes += done.resumedBytes();
    if (!done.snapshot().endsWith("@" + next.name())) {
      warnings.add(
          "@%s is stored as %s, because its name is not available there"
              .formatted(next.name(), done.snapshot()));
    }
    // An interrupted run resumes from here.
    record(next, false);
  }

  /// The base if no snapshot of the current branch has been replicated: one on an abandoned branch,
  /// or one of the disk that this is a fast clone of. Null to send the whole disk.
  private Sender.@Nullable Base baseOffBranch() throws IOException {
    for (UUID id : listing.snapshots().sequencedKeySet().reversed()) {
      SnapshotView abandoned = history.find(id);
      if (abandoned != null) {
        common = abandoned.name();
        return Sender.Base.of(abandoned);
      }
    }
    List<SnapshotRow> backing = parts.context().read(tx -> Beneath.of(tx, disk.disk()));
    if (!listing.exists()) {
      return sender.supports(WireProtocol.CLONES) ? cloneOfOriginal(backing) : null;
    }
    for (SnapshotRow row : backing) {
      if (listing.has(row.id())) {
        return new Sender.Base(row.id(), addressOf(row), "");
      }
    }
    if (listing.source() == null) {
      throw new RefusedException(
          ProblemCode.DISK_EXISTS,
          "'%s' on the receiver has no snapshot in common with %s, and %s"
              .formatted(
                  name,
                  disk.address(),
                  sender.supports(WireProtocol.FOLLOWS)
                      ? "its source was not recorded"
                      : "the receiver's older Varve cannot continue the replica of a recreated"
                          + " disk"),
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
    Resolver.Found original = ownerOf(backing.getFirst());
    String replica =
        Objects.requireNonNullElse(book.replicaName(original, to), original.disk().name());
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
            row.id(), addressOf(row), replica + "@" + there.snapshots().get(row.id()));
      }
    }
    return null;
  }

  private Resolver.Found ownerOf(SnapshotRow row) {
    return new Resolver.Found(
        disk.site(), parts.context().read(tx -> Layers.requireDisk(tx, row.disk())));
  }

  private DiskAddress addressOf(SnapshotRow row) {
    return DiskAddress.parseDisk(ownerOf(row).address()).at(row.name());
  }

  /// An older receiver moves a replica only if a stream starts from the snapshot that the replica
  /// is on. So after a revert, the stream starts from the abandoned branch.
  private Sender.@Nullable Base baseForOlderReceiver(
      List<SnapshotView> branch, Sender.@Nullable Base base, boolean sends) {
    SnapshotView position = history.find(listing.newest());
    boolean atBase = base != null && base.id().equals(listing.newest());
    boolean follows = atBase || (sends && position != null);
    Set<UUID> onBranch = branch.stream().map(SnapshotView::id).collect(Collectors.toSet());
    boolean branched =
        history.all().stream()
            .anyMatch(view -> listing.has(view.id()) && !onBranch.contains(view.id()));
    if (!follows || branched) {
      warnings.add(
          "the receiver runs an older Varve that cannot move a replica to another branch, so '%s' may show an older state; upgrade it, or revert the replica to @%s before you restore it"
              .formatted(name, branch.getLast().name()));
    }
    if (!follows) {
      problem = warnings.getLast();
    }
    return sends && position != null ? Sender.Base.of(position) : base;
  }

  void finish() throws IOException {
    SnapshotView newest = head;
    if (newest == null) {
      return;
    }
    if (!sender.supports(WireProtocol.FOLLOWS)) {
      record(newest, problem == null);
      return;
    }
    UUID before = book.base(disk, to);
    Sender.Head result = sender.head(name, newest.id(), source);
    if (!result.moved()) {
      problem =
          "the replica was changed on the receiver and stays as it is; to discard those changes,"
              + " run there: varve snapshot revert "
              + ShellWord.of(result.snapshot());
      warnings.add(problem);
    } else if (sent.isEmpty() && before != null && !before.equals(newest.id())) {
      warnings.add("moved the replica to @" + newest.name());
    }
    record(newest, result.moved());
  }

  private void record(SnapshotView base, boolean current) throws IOException {
    List<UUID> others =
        history.besides(base).stream().map(SnapshotView::id).filter(received::contains).toList();
    book.replicated(disk, to, name, base.id(), others, current, problem);
    ReplicaHolds.update(parts, address());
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
        omitted);
  }
}
