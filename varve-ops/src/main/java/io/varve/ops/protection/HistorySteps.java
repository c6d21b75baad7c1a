// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.protection;

import io.varve.api.ApiException;
import io.varve.api.protection.ProtectVm;
import io.varve.api.protection.ProtectionPart;
import io.varve.api.schedule.SetSchedule;
import io.varve.backup.Backup;
import io.varve.backup.Repository;
import io.varve.engine.model.AwayLimits;
import io.varve.engine.model.HistoryPolicy;
import io.varve.engine.model.Keep;
import io.varve.engine.model.ScheduleSubject;
import io.varve.engine.replica.Destination;
import io.varve.ops.OperationContext;
import io.varve.ops.copy.LocalDrive;
import io.varve.ops.copy.ReplicaRetention;
import io.varve.ops.peer.Destinations;
import io.varve.ops.repository.RepositoryAccess;
import io.varve.ops.repository.RepositoryTarget;
import io.varve.ops.schedule.ScheduleHandlers;
import java.io.IOException;
import java.util.ArrayList;
import java.util.List;
import java.util.Objects;
import java.util.UUID;
import org.jspecify.annotations.Nullable;

/// Checks and plans how a VM's history is divided between its chain and its destinations.
///
/// @param disks their addresses once they are all adopted
/// @param destinations all that the VM will have
record HistorySteps(
    OperationContext context,
    ProtectionPlan plan,
    List<String> disks,
    List<String> destinations,
    AwayLimits away) {
  static final String UNSET = "unset";
  private static final String SYNTAX = "write: `destKeep` 24h,30d,12mo, or all, or unset";

  /// @param shortenedTo the number of snapshots that the VM keeps; null if its rule fits
  record Division(HistoryPolicy policy, @Nullable Long shortenedTo) {}

  /// @param requested see [ProtectVm#destKeep]
  Division divide(Keep keep, @Nullable String requested, HistoryPolicy before, LayerBudget budget)
      throws IOException {
    Keep destKeep = requested == null ? before.destKeep() : parse(requested);
    // A destination that is away holds the base of its next transfer beyond the retention.
    long bases = destinations.stream().filter(to -> away.of(to).isPresent()).count();
    boolean tooLong = keep.count() + bases > budget.snapshots();
    if (destinations.isEmpty() && requested != null && destKeep != null) {
      throw ApiException.usage(
          "`destKeep` needs a destination", "add: `to` POOL, HOST:POOL or repo::NAME");
    }
    if (tooLong && (destinations.isEmpty() || budget.whileOffloading() < 1)) {
      throw budget.refusal(keep);
    }
    if (destinations.isEmpty()) {
      return new Division(HistoryPolicy.NONE, null);
    }
    HistoryPolicy policy =
        new HistoryPolicy(destKeep, tooLong || (destKeep != null && !destKeep.isNone()), away);
    long fitting = Math.max(1, budget.whileOffloading());
    if (!policy.offload() || keep.count() <= fitting) {
      return new Division(policy, null);
    }
    for (String to : destinations) {
      for (Keep rule : destKeep == null ? ownRules(Destinations.parse(to)) : List.of(destKeep)) {
        if (!rule.isNone() && !rule.covers(keep)) {
          throw ProtectionPlan.failure(
              "VM '%s' can keep only its newest %d snapshots, and the rule %s at %s would not keep the rest of %s"
                  .formatted(plan.vm(), fitting, rule, to, keep),
              "Use `destKeep` %s, or `keep` %s"
                  .formatted(rule.union(keep), keep.reducedTo(fitting)));
        }
      }
    }
    return new Division(policy, fitting);
  }

  static @Nullable Keep parse(String text) {
    if (text.equals(UNSET)) {
      return null;
    }
    if (text.equals(RepositoryTarget.KEEP_ALL)) {
      return Keep.NONE;
    }
    try {
      Keep keep = Keep.parse(text);
      if (keep.isNone()) {
        throw ApiException.usage("`destKeep` must keep at least one snapshot", SYNTAX);
      }
      return keep;
    } catch (IllegalArgumentException e) {
      throw ApiException.usage("`destKeep`: " + e.getMessage(), SYNTAX);
    }
  }

  private boolean isAway(Destination to) {
    return away.of(to.toString()).isPresent() && LocalDrive.absent(context, to).isPresent();
  }

  private ReplicaRetention replicas() {
    return new ReplicaRetention(context.varve(), context.internals().vmSchedules().stored());
  }

  /// The rules that a destination applies to this VM now. Those of another host are not known.
  private List<Keep> ownRules(Destination to) throws IOException {
    if (isAway(to)) {
      return List.of();
    }
    if (to.isRepository()) {
      List<Backup> history = backups(context, plan.vm(), to);
      return history.isEmpty()
          ? List.of()
          : List.of(Objects.requireNonNullElse(history.getLast().manifest().keep(), Keep.NONE));
    }
    ReplicaRetention replicas = replicas();
    return !to.isLocalPool()
        ? List.of()
        : disks.stream().map(disk -> replicas.rule(replicas.address(disk, to))).distinct().toList();
  }

  /// The backups of a VM in a repository, oldest first.
  static List<Backup> backups(OperationContext context, String vm, Destination to)
      throws IOException {
    UUID id = context.internals().vmDirectory().id(vm).orElse(null);
    if (id == null) {
      return List.of();
    }
    try (Repository repository =
        RepositoryAccess.open(context, Destinations.repository(to), null)) {
      return repository.list().of(id);
    }
  }

  /// Adds a step for each destination. They follow the transfers, which create the replicas.
  void add(Keep keep, Division division) throws IOException {
    Keep destKeep = division.policy.destKeep();
    for (String each : destinations) {
      Destination to = Destinations.parse(each);
      if (isAway(to)) {
        String text =
            destKeep == null
                ? "%s is away, and keeps its own retention".formatted(to)
                : "%s keeps %s once it is back".formatted(to, words(destKeep));
        plan.attempt(ProtectionPart.RETENTION, text, () -> text);
      } else if (destKeep != null) {
        String text =
            (to.isRemotePool() ? "print the command that makes %s keep %s" : "%s keeps %s")
                .formatted(to, words(destKeep));
        // A backup takes its rule from the VM's schedule.
        plan.attempt(
            ProtectionPart.RETENTION,
            text,
            () -> to.isRepository() ? text : set(to, destKeep, text));
      } else if (division.shortenedTo != null) {
        String text =
            to.isRemotePool()
                ? "%s must keep at least %s; it keeps everything unless it has a schedule"
                    .formatted(to, keep.words())
                : "%s keeps %s"
                    .formatted(to, words(ownRules(to).stream().findFirst().orElse(keep)));
        plan.attempt(ProtectionPart.RETENTION, text, () -> text);
      } else if (!to.isRepository()) {
        Keep own = ownRules(to).stream().findFirst().orElse(Keep.NONE);
        String text =
            to.isRemotePool()
                ? "%s keeps everything unless it has a schedule".formatted(to)
                : "%s keeps %s%s"
                    .formatted(to, words(own), own.isNone() ? "; --dest-keep sets a limit" : "");
        plan.attempt(ProtectionPart.RETENTION, text, () -> text);
      }
    }
  }

  /// A new destination gets only the snapshots that the VM still has.
  void noteFormerDestinations(ProtectionRecords current) {
    for (String to : current.to()) {
      if (current.history().offload() && !destinations.contains(to)) {
        plan.notes.add(
            "the older states in %s are not moved, so keep it while you need them; to revert to one: varve vm revert %s@NAME --fetch-from %s"
                .formatted(to, plan.vm(), to));
      }
    }
  }

  private static String words(Keep rule) {
    return rule.isNone() ? "everything" : rule.words();
  }

  /// Gives each replica a schedule, so that the rule covers no other VM.
  private String set(Destination to, Keep rule, String text) {
    ReplicaRetention replicas = replicas();
    List<String> commands = new ArrayList<>();
    for (String disk : disks) {
      // Until then, a disk of that name may be somebody else's.
      if (context.internals().restores().histories().replicaName(disk, to.toString()).isEmpty()) {
        throw ProtectionPlan.failure("%s has no replica in %s yet".formatted(disk, to), "");
      }
      String replica = replicas.address(disk, to);
      if (to.isRemotePool()) {
        commands.add("varve schedule set %s --keep %s".formatted(replica, rule));
      } else if (!rule.isNone() || !replicas.rule(replica).isNone()) {
        ScheduleHandlers.set(
            new SetSchedule(
                ScheduleSubject.disk(replica).argument(),
                rule.toString(),
                null,
                "100",
                null,
                null,
                null),
            context);
      }
    }
    if (commands.isEmpty() || !(to instanceof Destination.RemotePool remote)) {
      return text;
    }
    plan.notes.add("on %s, run: %s".formatted(remote.host(), String.join(" && ", commands)));
    return "%s needs the command below, and its own upkeep timer".formatted(to);
  }
}
