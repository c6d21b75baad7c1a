// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.retention;

import io.varve.backup.BackupExpiry;
import io.varve.backup.Inventory;
import io.varve.backup.Repositories;
import io.varve.engine.model.Keep;
import io.varve.engine.recovery.BootEvidence;
import io.varve.engine.replica.Destination;
import io.varve.image.words.ShellWord;
import io.varve.ops.OperationContext;
import java.io.IOException;
import java.util.List;
import java.util.Objects;
import java.util.Optional;
import java.util.UUID;
import org.jspecify.annotations.Nullable;

/// Decides what a VM's policy may delete at its destinations (ADR 73). Transfers and their plans
/// both ask it. In every retention here, [Keep#NONE] keeps everything.
///
/// 1. A destination deletes only by the retention that it records: in the newest backup, or in the
///    schedule of the replica.
/// 2. The policy replaces that retention only after a command has named it, and only once.
///    Otherwise the destination keeps whatever either keeps.
/// 3. A backup counts towards the retention only when it is complete.
/// 4. The last good backup stays; see [BackupExpiry].
///
/// @param naming the current command names the retention, which a plan has not stored yet
public record RetentionGate(OperationContext context, String vm, boolean naming) {
  public RetentionGate(OperationContext context, String vm) {
    this(context, vm, false);
  }

  /// The retention that a destination is to record.
  ///
  /// @param recorded null if it has nothing of this VM
  public Keep retention(Destination to, @Nullable Keep recorded, Keep policy) {
    if (recorded == null) {
      return policy;
    }
    Keep either = either(recorded, policy);
    return either.equals(policy) || isNamed(to, policy) ? policy : either;
  }

  /// The retention that keeps whatever one of the two keeps.
  public static Keep either(Keep recorded, Keep policy) {
    if (recorded.isNone() || policy.isNone()) {
      return Keep.NONE;
    }
    if (policy.covers(recorded)) {
      return policy;
    }
    return recorded.covers(policy) ? recorded : recorded.union(policy);
  }

  /// True if a command has named this retention, and the destination has not recorded it yet.
  public boolean isNamed(Destination to, Keep policy) {
    return naming || context.internals().vmSchedules().named(vm, policy).contains(to.toString());
  }

  /// True if a command shortens a repository's retention to a plain number. That once, the number
  /// counts each manual backup, and not those of a day as one; see [BackupExpiry#explicit].
  public boolean countsEachBackup(Destination to, @Nullable Keep recorded, Keep policy) {
    boolean shortens = recorded == null || !either(recorded, policy).equals(policy);
    return policy.last() == policy.count() && shortens && isNamed(to, policy);
  }

  /// If this command names the retention, stores that until each destination has recorded it. Call
  /// it when the VM's schedule has that retention.
  ///
  /// @param former the destinations before this command. An earlier naming does not apply to one
  ///   that returns, because its retention may have been extended since
  public void storeNaming(List<Destination> destinations, List<String> former, Keep policy) {
    // A backup host has its own schedules.
    List<String> names =
        destinations.stream()
            .filter(to -> !to.isRemotePool() && isNamed(to, policy))
            .map(Object::toString)
            .filter(to -> naming || former.contains(to))
            .toList();
    context.internals().vmSchedules().setNamed(vm, policy, names);
  }

  /// Call it when a destination has recorded the result of [#retention].
  public void recorded(Destination to, Keep policy) {
    List<String> named = context.internals().vmSchedules().named(vm, policy);
    if (named.contains(to.toString())) {
      List<String> others = named.stream().filter(each -> !each.equals(to.toString())).toList();
      context.internals().vmSchedules().setNamed(vm, policy, others);
    }
  }

  /// The retention of a repository, if this host has found it longer than the policy's. It does not
  /// contact the repository.
  public @Nullable Keep lastSeen(Destination repository) throws IOException {
    Repositories home = new Repositories(context.home());
    UUID id = context.internals().vmDirectory().id(vm).orElse(null);
    if (id == null || !home.has(repository.name())) {
      return null;
    }
    Inventory.Rule rule = home.inventory(home.get(repository.name())).rule(id, null);
    return rule == null ? null : Objects.requireNonNullElse(rule.keep(), Keep.NONE);
  }

  /// Tells the user that a destination keeps more than the policy; empty if it does not.
  public Optional<String> notice(Destination to, Keep retention, Keep policy) {
    return either(retention, policy).equals(policy)
        ? Optional.empty()
        : Optional.of(
            "%s; to delete the rest: varve vm protect %s --dest-keep %s"
                .formatted(describeLonger(to, retention, policy), ShellWord.of(vm), policy));
  }

  public static String describeLonger(Destination to, Keep retention, Keep policy) {
    return "%s keeps %s, not only %s, because it had a longer retention"
        .formatted(to, words(retention), words(policy));
  }

  public static String words(Keep retention) {
    return retention.isNone() ? "everything" : retention.words();
  }

  /// What this host knows about the VM's backups in a repository, beyond their manifests.
  public BackupExpiry.Safeguards safeguards(Destination repository) {
    return new BackupExpiry.Safeguards(
        context.internals().vmDirectory().detachedDisks(vm).keySet(),
        BootEvidence.of(context.internals().verifications(), vm, repository.name()));
  }
}
