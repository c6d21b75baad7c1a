// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.protection;

import io.varve.api.protection.ProtectionReport;
import io.varve.api.system.Redundancy;
import io.varve.engine.model.PoolKind;
import io.varve.engine.model.PoolView;
import io.varve.engine.model.QuorumProfile;
import io.varve.engine.policy.Verb;
import io.varve.engine.policy.Verdict;
import io.varve.engine.view.Internals;
import io.varve.image.words.ShellWord;
import io.varve.ops.OperationContext;
import io.varve.ops.StorageDriver;
import io.varve.ops.machine.VmResults;
import io.varve.ops.pool.RecordsPool;
import io.varve.ops.sharing.OwnerHosts;
import io.varve.ops.vm.VmAddresses;
import java.util.List;
import java.util.Optional;
import org.jspecify.annotations.Nullable;

/// Refuses to protect a VM in a pool without storage snapshots, and recommends a set-up that works
/// and has a copy on other storage.
final class StorageAdvice {
  private StorageAdvice() {}

  /// @param names the pools that have the VM's disks, or are to get them
  /// @param libvirt the VM is a libvirt domain, so its disks can be mirrored
  static void require(OperationContext context, String vm, List<String> names, boolean libvirt) {
    List<PoolView> all = context.internals().poolsWithoutSpace();
    for (PoolView pool : all) {
      Verdict storage = pool.verbs().get(Verb.STORAGE_SNAPSHOT);
      if (!names.contains(pool.name()) || storage == null || storage.allowed()) {
        continue;
      }
      String refused = "VM '%s' cannot be protected in pool %s".formatted(vm, pool.name());
      throw pool.kind() == PoolKind.EXTERNAL
          ? ProtectionPlan.failure(
              refused + ", which is on external storage",
              libvirt
                  ? leaveDisks(vm, all, OwnerHosts.of(context))
                  : "Shut it down, copy the disk to virtual storage with 'varve disk import', and"
                      + " give the VM the new disk's path.")
          : ProtectionPlan.failure(
              refused + ": " + storage.reason(),
              quorum(pool, OwnerHosts.of(context).isShared(pool.name())));
    }
  }

  static void noteRedundancy(ProtectionPlan plan, Redundancy copies) {
    for (String to : copies.sameStorage()) {
      plan.notes.add(
          "%s is on the same file system as the VM's disks, and would be lost with them"
              .formatted(to));
    }
    if (!copies.otherStorage() && copies.sameStorage().isEmpty()) {
      plan.notes.add(
          "snapshots only, which would be lost with the VM's disks; add a copy on other storage: varve vm protect %s --to DESTINATION"
              .formatted(ShellWord.of(plan.vm())));
    }
  }

  /// The pool of a rule applies only to new mirrors.
  static void warnOfMirrorsElsewhere(
      OperationContext context, List<ProtectionReport> vms, String pool) {
    for (ProtectionReport each : vms) {
      if (each.ok()) {
        StorageDriver storage = context.storage(each.vm());
        List<String> pools = storage.mirrors().isEmpty() ? List.of() : storage.pools();
        if (!pools.isEmpty() && !pools.contains(pool)) {
          context.warn(
              "the mirrors of %1$s stay in pool %2$s; to move them: varve vm move %1$s --pool %3$s"
                  .formatted(each.vm(), pools.getFirst(), pool));
        }
      }
    }
  }

  /// The fix for a VM that has no disk which Varve could adopt.
  ///
  /// @param domain null unless it is a libvirt domain
  static String withoutDisks(OperationContext context, String vm, @Nullable String domain) {
    Internals views = context.internals();
    return domain != null
            && views
                .mirrors()
                .domain(VmAddresses.LIBVIRT + domain)
                .filter(each -> each.hasDisks() && !each.inPools())
                .isPresent()
        ? leaveDisks(vm, views.poolsWithoutSpace(), OwnerHosts.of(context))
        : "Move its disks into a pool: see varve disk adopt --help";
  }

  private static String leaveDisks(String vm, List<PoolView> all, OwnerHosts owners) {
    Optional<String> pool =
        all.stream()
            .filter(each -> each.problem() == null && !VmResults.takesComputeSnapshots(each))
            .map(PoolView::name)
            .filter(name -> !owners.isShared(name) && !name.equals(RecordsPool.NAME))
            .findFirst();
    return "%s its disks where they are, and mirror them: varve vm protect %s --leave-disks --pool %s --keep 7d"
        .formatted(
            pool.isPresent()
                ? "Leave"
                : "Create a pool (varve pool create mirrors DIR). Then leave",
            ShellWord.of(vm),
            pool.orElse("mirrors"));
  }

  private static String quorum(PoolView pool, boolean shared) {
    String witness =
        shared
            ? "Join a third machine as a witness: see varve cluster join --help"
            : "Add a witness: varve pool add-witness %s NAME".formatted(pool.name());
    if (pool.profile() != QuorumProfile.STRICT) {
      return witness;
    }
    String profile = "varve pool set-profile %s quorum".formatted(pool.name());
    return pool.witnesses().isEmpty()
        ? "%s. Then let it count: %s".formatted(witness, profile)
        : "Let its witness count: " + profile;
  }
}
