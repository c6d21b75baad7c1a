// SPDX-License-Identifier: Apache-2.0
package io.varve.backup;

import io.varve.engine.ProblemCode;
import io.varve.engine.RefusedException;
import io.varve.engine.replica.BackupTarget;
import io.varve.engine.replica.ReplicaSnapshot;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.UUID;
import java.util.stream.Collectors;
import org.jspecify.annotations.Nullable;

/// Decides whether a source may continue its backups. After a restore, two hosts have a VM of one
/// id, and the retention of each would delete the other's backups. As for a replica, the higher
/// generation wins, and of two equal ones the first to write.
///
/// @param generation for the new backup
/// @param notes for the user
record Succession(long generation, List<String> notes) {
  /// The id under which a source's backups are stored. A restored VM keeps its id. A restored disk
  /// gets a new one, and is recognized by its higher generation and the snapshot that it came from.
  static UUID identity(BackupTarget.Source source, BackupList listing) {
    BackupTarget.Disk disk = source.disks().getFirst();
    UUID id = source.id();
    if (source.state() != null || disk.generation() == 0) {
      return id;
    }
    Set<UUID> origins =
        disk.history().stream().map(ReplicaSnapshot::origin).collect(Collectors.toSet());
    for (Backup backup : listing.backups()) {
      Manifest manifest = backup.manifest();
      Manifest.Disk stored = manifest.disks().getFirst();
      if (manifest.state() != null) {
        continue;
      }
      if (stored.id().equals(disk.id())) {
        return manifest.source();
      }
      if (stored.name().equals(disk.name())
          && stored.generation() < disk.generation()
          && origins.contains(stored.snapshot().origin())) {
        id = manifest.source();
      }
    }
    return id;
  }

  /// @param previous the source's newest backup
  /// @throws RefusedException if the source was superseded
  static Succession of(BackupTarget.Source source, @Nullable Backup previous, String repository) {
    Map<UUID, Long> generations = new HashMap<>();
    for (BackupTarget.Disk disk : source.disks()) {
      generations.put(disk.id(), disk.generation());
      disk.predecessors().forEach(id -> generations.put(id, disk.generation()));
    }
    String subject =
        source.state() == null
            ? "disk:" + source.disks().getFirst().address()
            : "vm:" + source.name();
    return of(source.name(), subject, generations, source.takeOver(), previous, repository);
  }

  /// @param subject as a command names the source
  /// @param generations by the id of each of its disks, and of their predecessors
  static Succession of(
      String name,
      String subject,
      Map<UUID, Long> generations,
      boolean takeOver,
      @Nullable Backup previous,
      String repository) {
    long own = generations.values().stream().mapToLong(Long::longValue).max().orElse(0);
    if (previous == null) {
      return new Succession(own, List.of());
    }
    List<Manifest.Disk> stored = previous.manifest().disks();
    long last = stored.stream().mapToLong(Manifest.Disk::generation).max().orElse(0);
    boolean sameDisks = stored.stream().anyMatch(each -> generations.containsKey(each.id()));
    if (sameDisks || (own == 0 && last == 0)) {
      return new Succession(Math.max(own, last), List.of());
    }
    String kind = subject.startsWith("vm:") ? "VM" : "disk";
    if (own > last || takeOver) {
      return new Succession(
          Math.max(own, last + 1),
          List.of(
              "the earlier backups are of another copy of %s '%s', which can no longer add to them"
                  .formatted(kind, name)));
    }
    throw new RefusedException(
        ProblemCode.CONFLICT,
        "%s '%s' was restored elsewhere, and its newest backup (%s) is of that copy"
            .formatted(kind, name, previous.label()),
        "To leave it there: varve replica forget %s repo::%s. To make this host's state current instead: varve backup create %1$s %2$s --take-over."
            .formatted(subject, repository));
  }
}
