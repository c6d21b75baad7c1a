// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.protection;

import io.varve.api.protection.ProtectionPart;
import io.varve.api.protection.RetentionEffect;
import io.varve.api.schedule.SetSchedule;
import io.varve.engine.CancelledException;
import io.varve.engine.VarveException;
import io.varve.engine.model.HistoryPolicy;
import io.varve.engine.model.Keep;
import io.varve.engine.model.Schedule;
import io.varve.engine.model.ScheduleSubject;
import io.varve.engine.replica.Destination;
import io.varve.engine.text.Count;
import io.varve.engine.view.VmSchedules;
import io.varve.ops.OperationContext;
import io.varve.ops.Problems;
import io.varve.ops.copy.LocalDrive;
import io.varve.ops.copy.ReplicaRetention;
import io.varve.ops.copy.ReplicaSchedules;
import io.varve.ops.peer.Destinations;
import io.varve.ops.policy.ProtectionRecords;
import io.varve.ops.retention.RetentionChange;
import io.varve.ops.retention.RetentionGate;
import io.varve.ops.schedule.RetentionTimeline;
import io.varve.ops.schedule.ScheduleHandlers;
import java.io.IOException;
import java.time.Duration;
import java.time.Instant;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import org.jspecify.annotations.Nullable;

/// Adds to a plan what its retention deletes, and warns of destinations that keep too little.
final class RetentionEffects {
  private final OperationContext context;
  private final RetentionGate gate;
  private final ProtectionPlan plan;
  private final List<String> disks;
  private final ProtectionRecords before;
  private final Schedule after;
  private final Keep keep;
  private final Map<Destination, Keep> longer = new HashMap<>();

  /// @param disks the addresses of the VM's disks once they are all adopted
  RetentionEffects(
      RetentionGate gate,
      ProtectionPlan plan,
      List<String> disks,
      ProtectionRecords before,
      Schedule after) {
    this.context = gate.context();
    this.gate = gate;
    this.plan = plan;
    this.disks = disks;
    this.before = before;
    this.after = after;
    this.keep = after.keep();
  }

  /// @param destinations all that the VM will have
  /// @return the retention of those that are known to keep more than the policy's
  Map<Destination, Keep> add(List<Destination> destinations) throws IOException {
    HistoryPolicy history = after.history();
    Keep limit = history.limit();
    boolean newKeep = before.schedule() == null || !before.schedule().keep().equals(keep);
    // Without offloading, the snapshots that still wait for a destination expire.
    if (newKeep || (before.history().offload() && !history.offload())) {
      VmSchedules.Expiry own = context.internals().vmSchedules().expiry(disks, keep);
      if (newKeep ? own.stored() > 0 : own.deleted() > 0) {
        report(null, before.schedule() == null ? Keep.NONE : before.schedule().keep(), keep, own);
      }
    }
    if (limit != null && !destinations.isEmpty() && isLess(limit, keep)) {
      plan.notes.add(
          "the destinations keep less than the VM: %s does not include %s; for both, use --dest-keep %s"
              .formatted(limit.words(), keep.words(), limit.union(keep)));
    }
    for (Destination to : destinations) {
      boolean isNew = !before.to().contains(to.toString());
      boolean away =
          history.away().of(to.toString()).isPresent()
              && LocalDrive.absent(context, to).isPresent();
      if (limit != null && !to.isRemotePool()) {
        limit(to, limit, isNew, away);
      } else if (history.destKeep() == null && !away) {
        if (to.isLocalPool()) {
          ownOfReplicas(to, newKeep);
        }
      }
    }
    for (String to : before.to()) {
      if (!destinations.contains(Destinations.parse(to))) {
        plan.retention.add(
            new RetentionEffect(
                to,
                keep.toString(),
                0,
                0,
                null,
                to + " is no longer a destination, and gets no further states",
                0,
                true));
      }
    }
    return longer;
  }

  private static boolean isLess(Keep rule, Keep keep) {
    return !rule.isNone() && !rule.covers(keep);
  }

  private void limit(Destination to, Keep limit, boolean isNew, boolean away) throws IOException {
    Keep seen = to.isRepository() ? gate.lastSeen(to) : null;
    boolean changes =
        !limit.equals(before.history().destKeep()) || (seen != null && !seen.equals(limit));
    if (away) {
      if (!gate.isNamed(to, limit)) {
        keeps(to, gate.retention(to, seen, limit), limit);
      } else if (changes && !isNew) {
        uncounted(
            to,
            limit,
            "%s is away, so what retention %s deletes there cannot be counted"
                .formatted(to, limit));
      }
    } else if (to.isLocalPool()) {
      limitReplicas(to, limit);
    } else if (changes || isNew || gate.naming()) {
      limitRepository(to, limit, changes || isNew);
    }
  }

  private void keeps(Destination to, Keep retention, Keep limit) {
    gate.notice(to, retention, limit)
        .ifPresent(notice -> {
          longer.put(to, retention);
          plan.notes.add(notice);
        });
  }

  private ReplicaRetention replicas() {
    return new ReplicaRetention(
        context.varve(), context.internals().vmSchedules().stored(plan.vm()));
  }

  private void limitReplicas(Destination to, Keep limit) {
    ReplicaRetention stored = replicas();
    List<String> replicas = disks.stream().map(disk -> stored.address(disk, to)).toList();
    if (replicas.stream().map(stored::rule).allMatch(limit::equals)) {
      return;
    }
    VmSchedules schedules = context.internals().vmSchedules();
    VmSchedules.Expiry expiry = schedules.expiry(replicas, limit);
    Keep retention =
        gate.retention(to, expiry.stored() == 0 ? null : stored.longest(disks, to), limit);
    if (retention.equals(limit)) {
      report(to, stored.longest(disks, to), limit, expiry);
    } else {
      keeps(to, retention, limit);
    }
  }

  /// @param changes the policy is new to this repository, as far as this host knows
  private void limitRepository(Destination to, Keep limit, boolean changes) throws IOException {
    try {
      StoredBackups backups = StoredBackups.read(gate, to, limit);
      Keep retention = Objects.requireNonNull(backups.retention());
      if (!retention.equals(limit)) {
        keeps(to, retention, limit);
      } else if (changes || !limit.equals(Objects.requireNonNullElse(backups.recorded(), limit))) {
        report(to, Objects.requireNonNullElse(backups.recorded(), limit), limit, backups.expiry());
      }
    } catch (CancelledException e) {
      throw e;
    } catch (IOException | VarveException e) {
      // The transfer reports the fix.
      String text =
          "%s: the backups that retention %s deletes cannot be counted: %s"
              .formatted(to, limit, Problems.of(e).detail());
      if (changes && gate.isNamed(to, limit)) {
        uncounted(to, limit, text);
      } else {
        plan.notes.add(text);
      }
    }
  }

  private void uncounted(Destination to, Keep limit, String text) throws IOException {
    Keep former = before.history().limit();
    Keep seen = to.isRepository() ? gate.lastSeen(to) : null;
    boolean extending =
        former != null
            && limit.covers(former)
            && before.to().contains(to.toString())
            && (seen == null || RetentionGate.either(seen, limit).equals(limit));
    add(new RetentionEffect(to.toString(), limit.toString(), 0, null, null, text, 0, !extending));
  }

  /// A longer retention extends the schedule of a replica. That of its pool also applies to other
  /// VMs, so it stays.
  private void ownOfReplicas(Destination to, boolean newKeep) {
    ReplicaRetention stored = replicas();
    for (String disk : disks) {
      Schedule there = stored.schedule(stored.address(disk, to)).orElse(null);
      if (there == null || !isLess(there.keep(), keep)) {
        continue;
      }
      Keep both = there.keep().union(keep);
      String what = there.subject().argument();
      if (newKeep
          && there.subject().kind() == ScheduleSubject.Kind.DISK
          && new ReplicaSchedules(context, plan.vm(), to).hasReplica(disk)) {
        String text = "%s also keeps %s".formatted(there.subject().name(), keep.words());
        plan.attempt(
            ProtectionPart.RETENTION,
            text,
            () -> {
              ScheduleHandlers.set(
                  new SetSchedule(what, both.toString(), null, null, null, null, null, null),
                  context);
              return text;
            });
      } else {
        warn(to, there.keep(), "varve schedule set %s --keep %s".formatted(what, both));
      }
    }
  }

  private void warn(Destination to, Keep rule, String command) {
    plan.notes.add(
        "%s keeps less than the VM, only %s; to extend that: %s"
            .formatted(to, rule.words(), command));
  }

  /// @param to null for the VM itself
  /// @param former [Keep#NONE] if it kept everything
  private void report(@Nullable Destination to, Keep former, Keep rule, VmSchedules.Expiry expiry) {
    Instant now = context.clock().instant();
    RetentionChange change =
        new RetentionChange(
            former,
            (before.schedule() == null ? after : before.schedule()).every(),
            rule,
            after.every(),
            expiry,
            now);
    Instant oldest = expiry.kept().isEmpty() ? null : expiry.kept().getFirst();
    boolean backups = to != null && to.isRepository();
    String noun = backups ? "backup" : "snapshot";
    List<String> facts = new ArrayList<>();
    if (oldest != null) {
      facts.add(
          "%s, and the oldest that stays is %s old"
              .formatted(change.describe(noun), age(Duration.between(oldest, now))));
    }
    Duration reach = RetentionTimeline.reach(rule, after.every(), now);
    String one =
        "will keep one scheduled " + noun + (backups ? ", and counts manual ones separately" : "");
    facts.add(reach.isZero() ? one : "will reach back about " + age(reach));
    add(
        new RetentionEffect(
            to == null ? null : to.toString(),
            rule.toString(),
            expiry.stored(),
            expiry.deleted(),
            oldest,
            "%s: retention %s %s"
                .formatted(to == null ? "the VM" : to, rule, String.join("; it ", facts)),
            change.deletedSoon(),
            change.isDestructive()));
  }

  private void add(RetentionEffect effect) {
    plan.retention.add(effect);
    plan.attempt(ProtectionPart.RETENTION, effect.text(), effect::text);
  }

  private static String age(Duration age) {
    if (age.toHours() < 2) {
      return Count.of(Math.max(0, age.toMinutes()), "minute");
    }
    return age.toDays() < 2 ? Count.of(age.toHours(), "hour") : Count.of(age.toDays(), "day");
  }
}
