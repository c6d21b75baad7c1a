// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.goal;

import io.varve.api.protection.ProtectHost;
import io.varve.api.recovery.RestoreHost;
import io.varve.engine.view.Hypervisors;
import io.varve.engine.vm.Comparison;
import io.varve.ops.policy.HostRules;
import java.nio.file.Path;
import java.util.List;
import java.util.Objects;
import java.util.UUID;
import org.jspecify.annotations.Nullable;

/// One thing that a restore was asked to bring back: a VM, a network, a storage pool or the rule.
/// Exactly one of these is not null. See docs/format/restore-goals.md.
///
/// @param source as a destination
/// @param request null for the restore of a single VM
/// @param met it was reached once, so a later difference is the user's
public record Goal(
    String source,
    @Nullable RestoreHost request,
    boolean met,
    @Nullable Vm vm,
    @Nullable StoredNetwork network,
    @Nullable StoredPool storagePool,
    @Nullable Rule rule) {
  /// @param id of the VM, which its restored copy keeps
  /// @param domain its UUID
  /// @param disks their addresses if it has no domain; otherwise empty
  /// @param problem why its restore has failed
  /// @param awaitsStart it was running, and no restore has started it
  /// @param protection null if none is to be restored
  public record Vm(
      String name,
      @Nullable UUID id,
      @Nullable String domain,
      List<String> disks,
      Stage stage,
      @Nullable String problem,
      boolean awaitsStart,
      @Nullable Protection protection) {
    public Vm at(Stage reached, @Nullable String failure, boolean stillOff) {
      return new Vm(name, id, domain, disks, reached, failure, stillOff, protection);
    }
  }

  /// How far the disks and the domain of a VM are.
  public enum Stage {
    /// This host lacked it or one of its disks, so it is restored once it is complete.
    MISSING,
    /// This host had another state, or another VM of its name. Only a restore can tell the change.
    OTHER,
    RESTORED
  }

  /// The protection that a VM had, in the words of `vm protect`.
  ///
  /// @param known false if the source has no valid settings, so that any protection will do
  /// @param mirrored its copies were the mirrors in the source, so that any destination will do
  public record Protection(
      boolean known,
      @Nullable String keep,
      List<String> to,
      List<String> away,
      @Nullable String testBoot,
      boolean mirrored) {
    public static final Protection UNKNOWN =
        new Protection(false, null, List.of(), List.of(), null, false);

    public Protection withoutDestinations() {
      return new Protection(known, keep, List.of(), List.of(), testBoot, mirrored);
    }
  }

  /// @param via the name that the source has in its destinations
  public record Rule(ProtectHost settings, String via) {}

  public static Goal of(String source, @Nullable RestoreHost request, Vm vm) {
    return new Goal(source, request, false, vm, null, null, null);
  }

  public static Goal of(String source, RestoreHost request, StoredNetwork network) {
    return new Goal(source, request, false, null, network, null, null);
  }

  public static Goal of(String source, RestoreHost request, StoredPool pool) {
    return new Goal(source, request, false, null, null, pool, null);
  }

  public static Goal of(String source, RestoreHost request, Rule rule) {
    return new Goal(source, request, false, null, null, null, rule);
  }

  Goal asMet() {
    return new Goal(source, request, true, vm, network, storagePool, rule);
  }

  /// Such as `network default`.
  public String subject() {
    if (vm != null) {
      return "VM " + vm.name;
    }
    if (network != null) {
      return "network " + network.name();
    }
    return storagePool != null ? "storage pool " + storagePool.name() : "the rule for all domains";
  }

  HostRules rules(Path home) {
    return new HostRules(home, Objects.requireNonNull(request).libvirt());
  }

  /// Restores its network or its storage pool.
  ///
  /// @param dryRun only compare
  public Comparison restore(Hypervisors hypervisors, Path home, boolean dryRun) {
    String address = rules(home).address("*");
    return network != null
        ? hypervisors.restoreNetwork(
            address, network.toLink(), Objects.requireNonNull(request).trustDefinition(), dryRun)
        : hypervisors.restoreStoragePool(
            address, Objects.requireNonNull(storagePool).toLink(), dryRun);
  }
}
