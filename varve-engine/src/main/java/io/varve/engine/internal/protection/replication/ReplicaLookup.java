// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.protection.replication;

import io.varve.engine.ProblemCode;
import io.varve.engine.RefusedException;
import io.varve.engine.catalog.SnapshotRow;
import io.varve.engine.internal.protection.replication.source.ReplicationState;
import io.varve.engine.internal.store.lifecycle.GenerationRow;
import io.varve.engine.internal.store.lifecycle.ReplicaRow;
import io.varve.engine.internal.store.lifecycle.SourceId;
import io.varve.engine.internal.store.pool.Context;
import io.varve.engine.internal.store.tree.Beneath;
import io.varve.engine.internal.store.tree.ResolvedDisk;
import io.varve.engine.text.Names;
import java.io.IOException;
import java.util.Comparator;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.UUID;
import org.jspecify.annotations.Nullable;

/// Finds a disk's replica on the receiver, and renames replicas after their sources were renamed.
final class ReplicaLookup {
  /// The number of IDs that fit into one protocol line.
  private static final int MAX_CLAIMED = 300;

  private final Context context;
  private final ReplicationState replication;
  private final Sender sender;
  private final ResolvedDisk disk;
  private final SourceId source;
  private final String to;
  private final SourceGeneration generation;
  private final List<String> warnings;
  private boolean claimed;

  /// The replica to update. It may not exist yet.
  record Target(String name, Sender.Listing listing) {}

  /// @param warnings receives messages for the user
  ReplicaLookup(
      Context context,
      Sender sender,
      ResolvedDisk disk,
      String to,
      SourceGeneration generation,
      List<String> warnings) {
    this.context = context;
    this.replication = new ReplicationState(context);
    this.sender = sender;
    this.disk = disk;
    this.source = SourceId.of(disk.disk());
    this.to = to;
    this.generation = generation;
    this.warnings = warnings;
  }

  /// @param located see [Sender.Standing#replica]
  /// @throws RefusedException if the name belongs to the replica of another disk
  Target find(String name, @Nullable String located) throws IOException {
    // A name that the user chose for the replica does not follow renames.
    boolean followsName = name.equals(disk.disk().name()) && !to.endsWith("/" + name);
    String previous = followsName ? replication.replicaName(disk, to) : null;
    if (followsName
        && located != null
        && !located.equals(name)
        && !haveIfOurs(located).exists()
        && isFree(name)) {
      // The disk's other generation has another name.
      haveOrClaim(located);
      previous = located;
    }
    if (previous != null && !previous.equals(name)) {
      Target renamed = rename(previous, name);
      if (renamed != null) {
        return renamed;
      }
    }
    Sender.Listing listing = haveOrClaim(name);
    UUID other = otherSource(listing);
    ResolvedDisk owner = other == null ? null : local(other);
    UUID vm = generation.vm();
    boolean otherVm = isCopy() || (vm != null && listing.vm() != null && !vm.equals(listing.vm()));
    if (other == null || (owner == null && !otherVm)) {
      // If the source was deleted, this disk replaces it and continues its replica.
      return new Target(name, listing);
    }
    if (!followsName) {
      throw taken(name, owner);
    }
    vacate(name, other);
    return new Target(name, sender.have(name, source));
  }

  /// True if [#find] took the replica over from another source.
  boolean hasClaimed() {
    return claimed;
  }

  /// A disk that was restored under another name never continues the replica of its original.
  private boolean isCopy() {
    return !generation.takeOver() && GenerationRow.isCopy(context, disk.disk());
  }

  /// The ids under which the replica of the disk's original may store its newest snapshots. Empty
  /// if the disk cannot succeed another one.
  private List<UUID> lineage() throws IOException {
    if (isCopy() || context.read(tx -> ReplicaRow.of(tx, disk.disk())).isPresent()) {
      return List.of();
    }
    Map<UUID, UUID> origins = Replica.origins(context, disk);
    UUID base = replication.base(disk, to);
    return context.read(tx -> tx.snapshots(source.disk())).reversed().stream()
        .map(SnapshotRow::id)
        .sorted(Comparator.comparing(id -> !id.equals(base) && !origins.containsKey(id)))
        .map(id -> origins.getOrDefault(id, id))
        .limit(MAX_CLAIMED)
        .toList();
  }

  Sender.Standing locate(String name) throws IOException {
    boolean recorded =
        GenerationRow.of(context, disk.disk()).isPresent()
            || replication.base(disk, to) != null
            || Replica.origins(context, disk).isEmpty();
    return sender.locate(name, source, generation, recorded, lineage());
  }

  /// A restored or moved disk has a new identity, and continues the replica of its original.
  private Sender.Listing haveOrClaim(String name) throws IOException {
    try {
      return sender.have(name, source);
    } catch (RefusedException refusal) {
      List<UUID> lineage = lineage();
      if (refusal.code() != ProblemCode.DISK_EXISTS || lineage.isEmpty()) {
        throw refusal;
      }
      try {
        sender.claim(name, source, generation, lineage);
        claimed = true;
      } catch (RefusedException e) {
        refusal.addSuppressed(e);
        throw refusal;
      }
      warnings.add(
          "the replica '%s' had another copy of this disk as its source, and follows this one now"
              .formatted(name));
      return sender.have(name, source);
    }
  }

  /// Returns null if the replica to update is the one under the new name.
  private @Nullable Target rename(String previous, String name) throws IOException {
    Sender.Listing old = haveIfOurs(previous);
    boolean ours = source.disk().equals(old.source()) || old.has(replication.base(disk, to));
    if (!ours || otherSource(old) != null) {
      return null;
    }
    try {
      Sender.Listing there = sender.have(name, source);
      if (source.disk().equals(there.source())) {
        return null;
      }
      UUID other = otherSource(there);
      if (other != null) {
        vacate(name, other);
      }
      sender.rename(previous, name, source);
      replication.renamed(disk, to, name);
      warnings.add("renamed the replica '%s' to '%s'".formatted(previous, name));
      return new Target(name, old);
    } catch (RefusedException e) {
      warnings.add("the replica keeps its name '%s' (%s)".formatted(previous, e.reason()));
      return new Target(previous, old);
    }
  }

  /// An empty listing if the receiver denies this sender the name.
  private Sender.Listing haveIfOurs(String name) throws IOException {
    try {
      return sender.have(name, source);
    } catch (RefusedException e) {
      if (Sender.isDenial(e)) {
        return Sender.Listing.NONE;
      }
      throw e;
    }
  }

  /// Gives the replica of another disk that disk's current name, or a unique name if that is taken
  /// or the disk was deleted.
  private void vacate(String name, UUID other) throws IOException {
    ResolvedDisk owner = local(other);
    if (owner != null && replication.exists(owner, to + "/" + name)) {
      throw taken(name, owner);
    }
    String free = owner == null ? null : owner.disk().name();
    if (free == null || !isFree(free)) {
      free = Names.withSuffix(name, "-" + other.toString().substring(0, 8));
    }
    sender.rename(name, free, new SourceId(source.pool(), other));
    if (owner != null) {
      replication.renamed(owner, to, free);
    }
    warnings.add(
        "renamed the replica '%s' of %s to '%s'"
            .formatted(name, owner == null ? "a deleted disk" : owner.address(), free));
  }

  private boolean isFree(String name) throws IOException {
    try {
      return !sender.have(name, source).exists();
    } catch (RefusedException e) {
      if (Sender.isDenial(e)) {
        return false;
      }
      throw e;
    }
  }

  /// The source of a replica, if that is known and is not this disk. If the receiver has recorded
  /// none, as earlier releases did not, the replica's newest snapshot identifies it.
  private @Nullable UUID otherSource(Sender.Listing listing) {
    UUID known = listing.source();
    UUID newest = listing.newest();
    if (known == null && newest != null) {
      known =
          context
              .read(tx ->
                  Beneath.of(tx, disk.disk()).stream().anyMatch(row -> row.id().equals(newest))
                      ? Optional.<UUID>empty()
                      : tx.disksOfPool(source.pool()).stream()
                          .flatMap(each -> tx.snapshots(each.id()).stream())
                          .filter(row -> row.id().equals(newest))
                          .map(SnapshotRow::disk)
                          .findFirst())
              .orElse(null);
    }
    return source.disk().equals(known) ? null : known;
  }

  private @Nullable ResolvedDisk local(UUID id) {
    return context
        .read(tx -> tx.disk(id))
        .filter(row -> row.pool().equals(source.pool()))
        .map(row -> new ResolvedDisk(disk.poolDir(), row))
        .orElse(null);
  }

  private RefusedException taken(String name, @Nullable ResolvedDisk owner) {
    return new RefusedException(
        ProblemCode.DISK_EXISTS,
        "'%s' on the receiver is the replica of %s"
            .formatted(name, owner == null ? "another VM" : owner.address()),
        "Rename that replica on the receiver, or send to another name (POOL/NAME).");
  }
}
