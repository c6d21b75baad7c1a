// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.protection;

import io.varve.api.protection.ProtectionPart;
import io.varve.engine.model.AwayLimits;
import io.varve.engine.model.HistoryPolicy;
import io.varve.engine.model.Keep;
import io.varve.engine.model.Schedule;
import io.varve.engine.replica.Destination;
import io.varve.ops.OperationContext;
import io.varve.ops.copy.LocalDrive;
import io.varve.ops.copy.ReplicaRetention;
import io.varve.ops.copy.ReplicaSchedules;
import io.varve.ops.peer.Destinations;
import io.varve.ops.policy.ProtectionRecords;
import io.varve.ops.retention.RetentionGate;
import java.io.IOException;
import java.util.List;
import java.util.Map;
import java.util.stream.Collectors;
import org.jspecify.annotations.Nullable;

/// Checks and plans how a VM's history is divided between its chain and its destinations.
final class HistorySteps {
  private final OperationContext context;
  private final RetentionGate gate;
  private final ProtectionPlan plan;
  private final List<String> disks;
  private final List<String> destinations;
  private final AwayLimits away;

  /// See [RetentionEffects#add].
  private Map<Destination, Keep> longer = Map.of();

  /// @param disks their addresses once they are all adopted
  /// @param destinations all that the VM will have
  HistorySteps(
      RetentionGate gate,
      ProtectionPlan plan,
      List<String> disks,
      List<String> destinations,
      AwayLimits away) {
    this.context = gate.context();
    this.gate = gate;
    this.plan = plan;
    this.disks = disks;
    this.destinations = destinations;
    this.away = away;
  }

  /// @param shortenedTo the number of snapshots that the VM keeps; null if its rule fits
  record Division(HistoryPolicy policy, @Nullable Long shortenedTo) {}

  /// @param destKeep see [HistoryPolicy#destKeep]
  /// @param budget null if the VM keeps no snapshots itself
  Division divide(Keep keep, @Nullable Keep destKeep, @Nullable LayerBudget budget)
      throws IOException {
    if (budget == null) {
      return new Division(
          destinations.isEmpty() ? HistoryPolicy.NONE : new HistoryPolicy(destKeep, false, away),
          null);
    }
    // A destination that is away holds the base of its next transfer beyond the retention.
    long bases = destinations.stream().filter(to -> away.of(to).isPresent()).count();
    boolean tooLong = keep.count() + bases > budget.snapshots();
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

  private boolean isAway(Destination to) {
    return away.of(to.toString()).isPresent() && LocalDrive.absent(context, to).isPresent();
  }

  private ReplicaRetention replicas() {
    return new ReplicaRetention(
        context.varve(), context.internals().vmSchedules().stored(plan.vm()));
  }

  /// The rules of a VM's replicas on this host. A repository keeps at least what the VM does.
  private List<Keep> ownRules(Destination to) {
    if (isAway(to)) {
      return List.of();
    }
    ReplicaRetention replicas = replicas();
    return !to.isLocalPool()
        ? List.of()
        : disks.stream().map(disk -> replicas.rule(replicas.address(disk, to))).distinct().toList();
  }

  /// Reports what the retention deletes. Call it right after adding the step that stores `after`.
  void addEffects(ProtectionRecords before, Schedule after) throws IOException {
    Keep limit = after.history().limit();
    List<Destination> places = destinations.stream().map(Destinations::parse).toList();
    if (limit != null) {
      plan.extendLastStep(() -> gate.storeNaming(places, List.copyOf(before.to()), limit));
    }
    longer = new RetentionEffects(gate, plan, disks, before, after).add(places);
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
                : "%s keeps %s once it is back".formatted(to, words(to, destKeep));
        plan.attempt(ProtectionPart.RETENTION, text, () -> text);
      } else if (destKeep != null) {
        String text =
            (to.isRemotePool() ? "print the command that makes %s keep %s" : "%s keeps %s")
                .formatted(to, words(to, destKeep));
        // A backup takes its rule from the VM's schedule.
        plan.attempt(
            ProtectionPart.RETENTION, text, () -> to.isRepository() ? text : set(to, destKeep));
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

  private String words(Destination to, Keep destKeep) {
    return words(longer.getOrDefault(to, destKeep));
  }

  private static String words(Keep rule) {
    return RetentionGate.words(rule);
  }

  private String set(Destination to, Keep rule) {
    ReplicaSchedules schedules = new ReplicaSchedules(context, plan.vm(), to);
    if (to.isLocalPool()) {
      schedules.record(disks, rule, List.of());
    }
    for (String disk : disks) {
      if (!schedules.hasReplica(disk)) {
        throw ProtectionPlan.failure("%s has no replica in %s yet".formatted(disk, to), "");
      }
    }
    ReplicaRetention replicas = replicas();
    if (!(to instanceof Destination.RemotePool remote)) {
      // Only the transfer has found the replicas of a restored disk.
      Keep kept = replicas.longest(disks, to);
      gate.notice(to, kept, rule).ifPresent(plan.notes::add);
      return "%s keeps %s".formatted(to, words(kept));
    }
    plan.notes.add(
        disks.stream()
            .map(disk ->
                "varve schedule set %s --keep %s".formatted(replicas.address(disk, to), rule))
            .collect(Collectors.joining(" && ", "on %s, run: ".formatted(remote.host()), "")));
    if (!gate.naming() && !rule.isNone()) {
      plan.notes.add(
          "%s may keep more than that now; compare first, with 'varve schedule list' on %s"
              .formatted(to, remote.host()));
    }
    return "%s needs the command below, and its own upkeep timer".formatted(to);
  }
}
