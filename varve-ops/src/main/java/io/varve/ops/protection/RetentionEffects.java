// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.protection;

import io.varve.api.protection.ProtectionPart;
import io.varve.api.protection.RetentionEffect;
import io.varve.backup.Backup;
import io.varve.backup.BackupExpiry;
import io.varve.engine.CancelledException;
import io.varve.engine.VarveException;
import io.varve.engine.model.Cadence;
import io.varve.engine.model.Count;
import io.varve.engine.model.HistoryPolicy;
import io.varve.engine.model.Keep;
import io.varve.engine.replica.Destination;
import io.varve.engine.view.VmSchedules;
import io.varve.ops.OperationContext;
import io.varve.ops.Problems;
import io.varve.ops.copy.LocalDrive;
import io.varve.ops.copy.ReplicaRetention;
import io.varve.ops.peer.Destinations;
import io.varve.ops.schedule.RetentionTimeline;
import java.io.IOException;
import java.time.Duration;
import java.time.Instant;
import java.time.ZoneId;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.List;
import java.util.Set;
import java.util.UUID;
import org.jspecify.annotations.Nullable;

/// Adds to a plan what its retention rules delete, and warns of destinations that keep too little.
///
/// @param disks the addresses of the VM's disks once they are all adopted
/// @param every the interval of its snapshots
record RetentionEffects(
    OperationContext context, ProtectionPlan plan, List<String> disks, Cadence every) {
  /// @param destinations all that the VM will have
  void add(ProtectionRecords before, Keep keep, HistoryPolicy history, List<String> destinations) {
    Keep destKeep = history.destKeep();
    boolean newKeep = before.schedule() == null || !before.schedule().keep().equals(keep);
    // Without offloading, the snapshots that still wait for a destination expire.
    if (newKeep || (before.history().offload() && !history.offload())) {
      VmSchedules.Expiry own = context.internals().vmSchedules().expiry(disks, keep);
      if (newKeep ? own.stored() > 0 : own.deleted() > 0) {
        report(null, keep, own);
      }
    }
    if (destKeep != null && !destinations.isEmpty() && isLess(destKeep, keep)) {
      plan.notes.add(
          "the destinations keep less than the VM: %s does not include %s; for both, use --dest-keep %s"
              .formatted(destKeep.words(), keep.words(), destKeep.union(keep)));
    }
    for (String each : destinations) {
      Destination to = Destinations.parse(each);
      boolean isNew = !before.to().contains(each);
      if (history.away().of(each).isPresent() && LocalDrive.absent(context, to).isPresent()) {
        if (destKeep != null
            && !destKeep.isNone()
            && !destKeep.equals(before.history().destKeep())
            && !isNew) {
          String text =
              "%s is away, so what retention %s deletes there cannot be counted"
                  .formatted(to, destKeep);
          add(new RetentionEffect(each, destKeep.toString(), 0, null, null, text));
        }
      } else if (!to.isRepository()) {
        if (to.isLocalPool()) {
          replica(to, keep, destKeep);
        }
      } else if (destKeep == null
          ? isNew || newKeep
          : !destKeep.isNone() && (isNew || !destKeep.equals(before.history().destKeep()))) {
        repository(to, keep, destKeep);
      }
    }
  }

  private static boolean isLess(Keep rule, Keep keep) {
    return !rule.isNone() && !rule.covers(keep);
  }

  private void replica(Destination to, Keep keep, @Nullable Keep destKeep) {
    ReplicaRetention retention =
        new ReplicaRetention(context.varve(), context.internals().vmSchedules().stored());
    List<String> replicas = disks.stream().map(disk -> retention.address(disk, to)).toList();
    if (destKeep == null) {
      replicas.stream()
          .flatMap(replica -> retention.schedule(replica).stream())
          .filter(each -> isLess(each.keep(), keep))
          .forEach(each ->
              warn(
                  to,
                  each.keep(),
                  "varve schedule set %s --keep %s"
                      .formatted(each.subject().argument(), each.keep().union(keep))));
    } else if (!destKeep.isNone()
        && !replicas.stream().map(retention::rule).allMatch(destKeep::equals)) {
      report(to, destKeep, context.internals().vmSchedules().expiry(replicas, destKeep));
    }
  }

  private void repository(Destination to, Keep keep, @Nullable Keep destKeep) {
    List<Backup> history;
    try {
      history = HistorySteps.backups(context, plan.vm(), to);
    } catch (CancelledException e) {
      throw e;
    } catch (IOException | VarveException e) {
      // The transfer reports the fix.
      String reason = Problems.of(e).detail();
      if (destKeep == null) {
        plan.notes.add("%s has its own retention, which cannot be read: %s".formatted(to, reason));
      } else {
        String text =
            "%s: the backups that retention %s deletes cannot be counted: %s"
                .formatted(to, destKeep, reason);
        add(new RetentionEffect(to.toString(), destKeep.toString(), 0, null, null, text));
      }
      return;
    }
    if (destKeep != null) {
      Set<UUID> detached = context.internals().vmDirectory().detachedDisks(plan.vm()).keySet();
      List<Backup> expired =
          new BackupExpiry(destKeep, detached, ZoneId.systemDefault())
              .expired(history, context.clock().instant());
      Instant oldest =
          history.stream()
              .filter(each -> !expired.contains(each))
              .map(each -> each.manifest().taken())
              .min(Comparator.naturalOrder())
              .orElse(null);
      report(to, destKeep, new VmSchedules.Expiry(history.size(), expired.size(), oldest));
      return;
    }
    Keep own = history.isEmpty() ? null : history.getLast().manifest().keep();
    if (own != null && isLess(own, keep)) {
      warn(
          to,
          own,
          "varve backup create vm:%s %s --keep %s"
              .formatted(plan.vm(), Destinations.repository(to), own.union(keep)));
    }
  }

  private void warn(Destination to, Keep rule, String command) {
    plan.notes.add(
        "%s keeps less than the VM, only %s; to extend that: %s"
            .formatted(to, rule.words(), command));
  }

  /// @param to null for the VM itself
  private void report(@Nullable Destination to, Keep rule, VmSchedules.Expiry expiry) {
    Instant now = context.clock().instant();
    Instant oldest = expiry.oldestKept();
    boolean backups = to != null && to.isRepository();
    String noun = backups ? "backup" : "snapshot";
    List<String> facts = new ArrayList<>();
    if (oldest != null) {
      facts.add(
          "deletes %d of %s, and the oldest that stays is %s old"
              .formatted(
                  expiry.deleted(),
                  Count.of(expiry.stored(), noun),
                  age(Duration.between(oldest, now))));
    }
    Duration reach = RetentionTimeline.reach(rule, every, now);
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
                .formatted(to == null ? "the VM" : to, rule, String.join("; it ", facts))));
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
