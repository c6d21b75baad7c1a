// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.backup;

import io.varve.backup.Backup;
import io.varve.backup.BackupExpiry;
import io.varve.backup.BackupList;
import io.varve.backup.Inventory;
import io.varve.backup.Manifest;
import io.varve.backup.Repository;
import io.varve.engine.DiskAddress;
import io.varve.engine.model.Cadence;
import io.varve.engine.model.Keep;
import io.varve.engine.model.KeepReason;
import io.varve.engine.replica.Destination;
import io.varve.engine.view.VmDirectory;
import io.varve.ops.Enums;
import io.varve.ops.OperationContext;
import io.varve.ops.repository.RepositoryAccess;
import io.varve.ops.repository.RepositoryTarget;
import io.varve.ops.retention.BackupForecast;
import io.varve.ops.retention.RetentionChange;
import io.varve.ops.retention.RetentionGate;
import java.io.IOException;
import java.time.ZoneId;
import java.util.Collections;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Set;
import java.util.UUID;

/// Explains the retention of a repository's backups, and checks a change of it.
final class BackupRetentions {
  private BackupRetentions() {}

  /// Why each of some backups stays, by its id.
  static Map<String, List<String>> reasons(
      OperationContext context,
      Destination to,
      Repository repository,
      BackupList list,
      List<Backup> selected)
      throws IOException {
    Map<String, List<String>> words = new HashMap<>();
    for (UUID source :
        selected.stream().map(each -> each.manifest().source()).distinct().toList()) {
      List<Backup> history = list.of(source);
      Keep keep = recorded(repository, source, history);
      if (keep.isNone()) {
        history.forEach(each ->
            words.put(
                each.id(),
                List.of(
                    each.hold() == null
                        ? RepositoryTarget.KEEP_ALL
                        : Enums.word(KeepReason.HELD))));
      } else if (!history.isEmpty()) {
        repository
            .kept(history, expiry(context, to, history, keep, false))
            .forEach((id, reasons) ->
                words.put(
                    id,
                    reasons.stream()
                        .filter(each ->
                            each != KeepReason.MANUAL || !reasons.contains(KeepReason.NAMED))
                        .sorted()
                        .map(Enums::word)
                        .toList()));
      }
    }
    selected.stream()
        .filter(Backup::isSaved)
        .forEach(each -> words.put(each.id(), List.of(Enums.word(KeepReason.BEFORE_RESTORE))));
    return words;
  }

  /// See [RetentionChange#requireHarmless].
  ///
  /// @param what the subject of `backup create`
  static void requireHarmless(OperationContext context, Destination to, String what, Keep keep)
      throws IOException {
    Set<UUID> sources = new HashSet<>();
    List<String> disks = context.varve().copies().disks(what);
    disks.forEach(
        disk -> sources.add(context.varve().disks().show(DiskAddress.parseDisk(disk)).id()));
    VmDirectory vms = context.internals().vmDirectory();
    vms.list().stream()
        .filter(vm -> !Collections.disjoint(vm.disks(), disks))
        .forEach(vm -> vms.id(vm.name()).ifPresent(sources::add));
    try (Repository repository = RepositoryAccess.open(context, to.name(), null)) {
      for (List<Backup> history : repository.list().histories()) {
        Manifest newest = history.getLast().manifest();
        if (sources.contains(newest.source())
            || newest.disks().stream().anyMatch(disk -> sources.contains(disk.id()))) {
          // The command does not say when the next backups follow.
          Cadence every = keep.hourly() > 0 ? Cadence.HOURLY : Cadence.DAILY;
          new RetentionChange(
                  recorded(repository, newest.source(), history),
                  every,
                  keep,
                  every,
                  BackupForecast.of(repository, history, expiry(context, to, history, keep, true)),
                  context.clock().instant())
              .requireHarmless(newest.name(), "backup");
        }
      }
    }
  }

  /// [Keep#NONE] if it keeps everything.
  private static Keep recorded(Repository repository, UUID source, List<Backup> history)
      throws IOException {
    Inventory.Rule rule = repository.rule(source, history);
    return rule == null ? Keep.NONE : Objects.requireNonNullElse(rule.keep(), Keep.NONE);
  }

  private static BackupExpiry expiry(
      OperationContext context, Destination to, List<Backup> history, Keep keep, boolean explicit) {
    Manifest newest = history.getLast().manifest();
    boolean isOwn =
        newest.state() != null
            && context
                .internals()
                .vmDirectory()
                .id(newest.name())
                .filter(newest.source()::equals)
                .isPresent();
    return new BackupExpiry(
        keep,
        isOwn
            ? new RetentionGate(context, newest.name()).safeguards(to)
            : BackupExpiry.Safeguards.NONE,
        ZoneId.systemDefault(),
        explicit);
  }
}
