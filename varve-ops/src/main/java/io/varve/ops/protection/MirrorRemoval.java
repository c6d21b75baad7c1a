// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.protection;

import io.varve.api.copy.SendDisks;
import io.varve.api.protection.ProtectionPart;
import io.varve.api.protection.RetentionEffect;
import io.varve.backup.Backup;
import io.varve.backup.BackupCheck;
import io.varve.backup.Repositories;
import io.varve.backup.Repository;
import io.varve.engine.model.Keep;
import io.varve.engine.replica.Destination;
import io.varve.engine.view.DirectVms;
import io.varve.ops.OperationContext;
import io.varve.ops.copy.CopyHandlers;
import io.varve.ops.copy.LocalDrive;
import io.varve.ops.peer.Destinations;
import io.varve.ops.policy.ProtectionRecords;
import io.varve.ops.repository.RepositoryAccess;
import io.varve.ops.repository.RepositoryTarget;
import java.io.IOException;
import java.util.ArrayList;
import java.util.Collections;
import java.util.HashSet;
import java.util.List;
import java.util.Set;
import java.util.UUID;
import java.util.function.Predicate;
import java.util.stream.Collectors;
import org.jspecify.annotations.Nullable;

/// Plans the deletion of the data that a VM's mirrors have from before its direct backups.
///
/// @param destinations repositories
record MirrorRemoval(OperationContext context, ProtectionPlan plan, List<String> destinations) {

  private DirectVms engine() {
    return context.internals().directVms();
  }

  /// @param confirmed see [PolicyChange#freesMirrors]
  void add(@Nullable Boolean confirmed) throws IOException {
    DirectVms.Leftovers leftovers = engine().leftovers(plan.vm());
    if (leftovers.snapshots().isEmpty()) {
      return;
    }
    String again = "varve vm protect %s --direct".formatted(plan.vm());
    if (confirmed == null) {
      plan.notes.add("its mirrors still have data; to free it: " + again);
      return;
    }
    if (!leftovers.obstacles().isEmpty()) {
      plan.notes.add(
          "its mirrors keep their data, because %s. Then run: %s"
              .formatted(String.join("; ", leftovers.obstacles()), again));
      return;
    }
    List<String> only = onlyInMirrors(leftovers);
    String list = only.stream().map(name -> "@" + name).collect(Collectors.joining(", "));
    String text =
        "free its mirrors once a direct backup has been read back; "
            + (only.isEmpty()
                ? "the repositories have all their snapshots"
                : "this deletes what only they keep: " + list);
    plan.retention.add(
        new RetentionEffect(
            null,
            Keep.NONE.toString(),
            leftovers.snapshots().size(),
            only.size(),
            null,
            text,
            0,
            !only.isEmpty()));
    plan.attempt(
        ProtectionPart.DISKS,
        text,
        () ->
            confirmed || only.isEmpty()
                ? free(only)
                : "its mirrors keep their data, since only they keep %s; to delete that: %s --yes"
                    .formatted(list, again));
  }

  /// A drive that is away counts as having nothing, and so does a damaged backup. A user's snapshot
  /// is listed in any case, because its backup expires.
  private List<String> onlyInMirrors(DirectVms.Leftovers leftovers) throws IOException {
    Set<UUID> stored = new HashSet<>();
    for (Destination to : connected()) {
      try (Repository repository = RepositoryAccess.open(context, to.name(), null)) {
        repository.list().backups().stream()
            .filter(intact(to))
            .forEach(backup -> stored.addAll(ids(backup)));
      }
    }
    return leftovers.snapshots().stream()
        .filter(each -> !stored.containsAll(each.ids()) || !each.automatic())
        .map(DirectVms.Snapshot::name)
        .toList();
  }

  private Predicate<Backup> intact(Destination to) throws IOException {
    Repositories home = RepositoryAccess.of(context);
    List<String> damaged = home.inventory(home.get(to.name())).damagedBackups();
    return backup -> !damaged.contains(backup.label());
  }

  private static List<UUID> ids(Backup backup) {
    return backup.manifest().disks().stream().map(disk -> disk.snapshot().id()).toList();
  }

  /// Reads back the backups that remain in place of the mirrors' snapshots.
  private void requireReadable(DirectVms.Leftovers leftovers) throws IOException {
    Set<UUID> ids =
        leftovers.snapshots().stream()
            .flatMap(each -> each.ids().stream())
            .collect(Collectors.toSet());
    for (Destination to : connected()) {
      try (Repository repository = RepositoryAccess.open(context, to.name(), null)) {
        List<String> problems =
            repository
                .check(intact(to).and(each -> !Collections.disjoint(ids, ids(each))), true)
                .problems();
        if (!problems.isEmpty()) {
          throw ProtectionPlan.failure(
              "its mirrors stay, because %s has damage: %s"
                  .formatted(to, String.join("; ", problems)),
              "Repeat the command, whose plan then lists the snapshots that only the mirrors"
                  + " keep.");
        }
      }
    }
  }

  private List<Destination> connected() {
    return destinations.stream()
        .map(Destinations::parse)
        .filter(to -> LocalDrive.absent(context, to).isEmpty())
        .toList();
  }

  private String free(List<String> confirmed) throws IOException {
    List<Destination> connected = connected();
    if (connected.isEmpty()) {
      throw ProtectionPlan.failure(
          "its mirrors stay, because no repository is connected",
          "Connect one, and repeat the command.");
    }
    String backup = backUp(connected.getFirst());
    DirectVms.Leftovers leftovers = engine().leftovers(plan.vm());
    requireReadable(leftovers);
    // That backup may have expired others, which are then only in the mirrors.
    if (!confirmed.containsAll(onlyInMirrors(leftovers))) {
      throw ProtectionPlan.failure(
          "its mirrors stay, because more snapshots exist only there than the plan has listed",
          "Repeat the command.");
    }
    List<UUID> jobs =
        engine()
            .freeMirrors(
                plan.vm(), leftovers.snapshots().stream().map(DirectVms.Snapshot::name).toList());
    context.internals().ownJobs().runIncidental(jobs);
    return "read @%s back from %s, and freed its mirrors".formatted(backup, connected.getFirst());
  }

  /// Writes a direct backup, reads all of it back, and returns its name.
  private String backUp(Destination to) throws IOException {
    List<Backup> written = new ArrayList<>();
    CopyHandlers.send(
        new SendDisks(
            ProtectionRecords.subject(plan.vm()), to.toString(), true, false, null, false, false),
        new RepositoryTarget.Options(null, null, true, each -> written.add(each.backup())),
        context);
    Backup backup = written.getLast();
    try (Repository repository = RepositoryAccess.open(context, to.name(), null)) {
      BackupCheck.Result result = repository.check(each -> each.tree().equals(backup.tree()), true);
      if (result.backups() == 0 || !result.problems().isEmpty()) {
        throw ProtectionPlan.failure(
            "its mirrors stay, because %s cannot be read back: %s"
                .formatted(backup.label(), String.join("; ", result.problems())),
            "Repeat the command, which stores the damaged chunks again.");
      }
    }
    return backup.manifest().snapshot();
  }
}
